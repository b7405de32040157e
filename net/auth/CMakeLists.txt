cairn_library(net_auth
  SRCS gatekeeper.cpp issued_token.cpp standings.cpp token.cpp audit.cpp policy.cpp policy_index.cpp
  COLD key_fetcher.cpp policy_change.cpp look_alikes.cpp policy_rows.cpp policy_rule.cpp holdings.cpp
    token_expiry.cpp
  DEPS cairn::base cairn::net_outbound cairn::net_text cairn::net_tls fmt::fmt simdjson::simdjson
    cairn::proto_generated Threads::Threads)
