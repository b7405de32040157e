# Buckets with the S3 protocol, configured as for AWS's own clients.
cairn_library(s3 KIND cold
  SRCS answers.cpp credentials.cpp endpoints.cpp profile_file.cpp requests.cpp retries.cpp s3_store.cpp
    settings.cpp signing.cpp
  DEPS cairn::net_outbound cairn::net_text cairn::objects OpenSSL::Crypto pugixml::pugixml)
