# The checks of `cairn doctor`.
cairn_library(doctor KIND cold
  SRCS doctor_cluster.cpp doctor_directory.cpp doctor_kafka.cpp doctor_settings.cpp
    doctor_command.cpp doctor_identity.cpp doctor_outage.cpp doctor_retirement.cpp
    doctor_tokens.cpp
  DEPS cairn::backup cairn::cli cairn::config_values
    cairn::first_release_data cairn::net_explain cairn::json fmt::fmt)
