// ThreadSanitizer reports each of these cases unless proto/early_statics.cpp is linked.
#include "proto/cairn/v1/inspect.pb.h"
#include "proto/cairn/v1/record.pb.h"

#include <atomic>
#include <doctest/doctest.h>
#include <functional>
#include <thread>

namespace {

/// Calls both in turn, on two threads. The flag is relaxed, so the sanitizer sees no order.
bool both_hold(const std::function<bool()>& first, const std::function<bool()>& second) {
  std::atomic<bool> is_first_done = false;
  bool second_holds = false;
  std::thread other([&] {
    while (!is_first_done.load(std::memory_order_relaxed))
      std::this_thread::yield();
    second_holds = second();
  });
  const bool first_holds = first();
  is_first_done.store(true, std::memory_order_relaxed);
  other.join();
  return first_holds && second_holds;
}

}  // namespace

TEST_CASE("protobuf: two threads are the first to look for unknown fields") {
  const auto is_empty = [] {
    return google::protobuf::UnknownFieldSet::default_instance().empty();
  };
  CHECK(both_hold(is_empty, is_empty));
}

TEST_CASE("protobuf: two threads are the first to use descriptors, of different files") {
  CHECK(both_hold([] { return cairn::v1::Record::descriptor() != nullptr; },
                  [] { return cairn::v1::InspectAnswer::descriptor() != nullptr; }));
}
