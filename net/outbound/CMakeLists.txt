# Requests to other services. The only code that uses libcurl.
cairn_library(net_outbound KIND cold
  SRCS client.cpp curl_setup.cpp poster.cpp retry.cpp url.cpp
  DEPS cairn::base cairn::net_text CURL::libcurl Threads::Threads)
