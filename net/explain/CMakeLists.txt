# Sentences about the cluster, for the consoles in the terminal and in the browser.
cairn_library(net_explain KIND cold
  SRCS explain.cpp explain_election.cpp explain_memory.cpp explain_pace.cpp explain_replicas.cpp
    explain_subscriptions.cpp actor_types.cpp explain_transactions.cpp
    explain_trace.cpp human.cpp retirement_text.cpp settings_text.cpp to_json.cpp
  DEPS cairn::json cairn::proto fmt::fmt)
