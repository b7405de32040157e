# The pure parts of `cairn kafka`. They need no librdkafka.
cairn_library(move_rules
  SRCS activity.cpp progress.cpp properties.cpp run_builder.cpp settings.cpp
  DEPS cairn::cli_base cairn::kafka_formats cairn::net_text cairn::proto)

# Only `cairn` links with this.
cairn_library(move KIND cold
  SRCS cairn_topics.cpp export.cpp import.cpp import_plan.cpp import_retention.cpp
    job.cpp kafka_command.cpp translate.cpp kafka/acls.cpp kafka/brokers.cpp
    kafka/groups.cpp kafka/link.cpp kafka/reader.cpp kafka/topics.cpp kafka/writer.cpp
  DEPS cairn::backup cairn::cli cairn::json cairn::move_rules PkgConfig::rdkafka)
