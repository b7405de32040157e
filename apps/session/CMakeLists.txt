# What commands use for each record, such as buffered output.
cairn_library(session_base
  SRCS context.cpp visible_text.cpp
  DEPS cairn::net_client cairn::net_explain cairn::storage)

# The base of all commands.
cairn_library(session KIND cold
  SRCS cluster_api.cpp json_fields.cpp name_advice.cpp numbers.cpp progress_bar.cpp screen.cpp session.cpp
    stream_choice.cpp
  DEPS cairn::json cairn::net_text cairn::proto cairn::session_base CLI11::CLI11)
