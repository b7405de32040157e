// The compiled part of Asio, built once instead of in every file that includes it.
#include <boost/asio/impl/src.hpp>
