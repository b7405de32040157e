# The pure parts, so that tests and fuzzers need no node.
cairn_library(net_webhook_core KIND cold
  SRCS address.cpp allow_list.cpp headers.cpp refusals.cpp signing.cpp verdict.cpp
  DEPS cairn::base cairn::net_outbound cairn::net_text fmt::fmt OpenSSL::Crypto)

cairn_library(net_webhook KIND cold
  SRCS courier.cpp pusher.cpp rules.cpp
  DEPS cairn::net cairn::net_tls cairn::net_webhook_core prometheus-cpp::core Threads::Threads)
