#include "net/peer/name_lookups.hpp"

#include "net/text/host_port.hpp"

#include <boost/asio/post.hpp>
#include <cstring>
#include <mutex>
#include <netdb.h>
#include <pthread.h>
#include <system_error>
#include <thread>

namespace cairn::net {

namespace {

result<name_lookups::endpoints> ask_resolver(const std::string& address, int flags) {
  const host_and_port parts(address);
  addrinfo hints{};
  hints.ai_flags = flags;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  const int failure = ::getaddrinfo(std::string(parts.bare_host()).c_str(),
                                    std::string(parts.port).c_str(), &hints, &list);
  if (failure != 0) {
    const bool is_final = failure == EAI_NONAME || failure == EAI_NODATA;
    return error{is_final ? errc::not_found : errc::unavailable, ::gai_strerror(failure)};
  }
  name_lookups::endpoints found;
  for (const addrinfo* one = list; one != nullptr; one = one->ai_next) {
    auto& endpoint = found.emplace_back();
    CAIRN_CHECK(one->ai_addrlen <= endpoint.capacity(), "an address of {} bytes", one->ai_addrlen);
    std::memcpy(endpoint.data(), one->ai_addr, one->ai_addrlen);
  }
  ::freeaddrinfo(list);
  CAIRN_CHECK(!found.empty(), "getaddrinfo succeeded without an address");
  return found;
}

}  // namespace

/// How a thread that may outlive its owner hands in its answer.
struct name_lookups::way_back {
  way_back(boost::asio::io_context& loop, name_lookups& lookups) : io(loop), owner(&lookups) {}

  boost::asio::io_context& io;  ///< valid while there is an owner
  std::mutex mutex;
  name_lookups* owner;  ///< null once it is destroyed
};

name_lookups::name_lookups(boost::asio::io_context& io)
    : way_back_(std::make_shared<way_back>(io, *this)) {}

name_lookups::~name_lookups() {
  const std::lock_guard lock(way_back_->mutex);
  way_back_->owner = nullptr;
}

void name_lookups::find(const std::string& address, callback done) {
  if (const auto numeric = ask_resolver(address, AI_NUMERICHOST)) return done(numeric);
  auto& waiting = waiting_[address];
  waiting.push_back(std::move(done));
  if (waiting.size() > 1) return;
  try {
    std::thread([back = way_back_, address] {
      pthread_setname_np(pthread_self(), "cairn-lookup");
      auto found = ask_resolver(address, 0);
      const std::lock_guard lock(back->mutex);
      if (back->owner == nullptr) return;
      boost::asio::post(back->io, [back, address, answer = std::move(found)] {
        if (back->owner != nullptr) back->owner->finish(address, answer);
      });
    }).detach();
  } catch (const std::system_error& failure) {
    finish(address, error{errc::unavailable, failure.what()});
  }
}

void name_lookups::finish(const std::string& address, const result<endpoints>& found) {
  const auto entry = waiting_.extract(address);
  CAIRN_CHECK(!entry.empty(), "nobody waits for the lookup of {}", address);
  for (const callback& done : entry.mapped())
    done(found);
}

}  // namespace cairn::net
