cairn_library(net_tls
  SRCS certificate.cpp credentials.cpp openssl.cpp tls_stream.cpp watched_files.cpp
  DEPS cairn::base fmt::fmt OpenSSL::SSL OpenSSL::Crypto)
