# The console's commands, output and terminal handling.
cairn_library(console KIND cold
  SRCS actor_commands.cpp asker.cpp commands.cpp completion.cpp console.cpp event_commands.cpp
    console_command.cpp explain_command.cpp known_words.cpp
    line_editor.cpp log_commands.cpp node_commands.cpp
    raft_commands.cpp shell.cpp terminal_io.cpp
    top.cpp trace_command.cpp
  DEPS cairn::cli cairn::console_link cairn::net_explain cairn::proto cairn::json fmt::fmt PkgConfig::libedit
  PCH <fmt/format.h> <boost/json/value.hpp> <functional> <map> <string> <vector>)

# The console's link to a node, as an observer with its own actor system.
cairn_library(console_link KIND cold
  SRCS observer.cpp observer_addresses.cpp observer_state.cpp
  DEPS cairn::net_text cairn::peer_hub cairn::proto
  PCH <caf/event_based_actor.hpp> <fmt/format.h> <functional> <map> <string> <vector>)
