#include "net/kafka/produce_room.hpp"

#include <doctest/doctest.h>

namespace cairn::net::kafka {

TEST_CASE("produce_room: a full room stops heavy producers only, up to twice its size") {
  produce_room room(1000);
  room.add(1, 1100);
  CHECK_FALSE(room.has_room());
  CHECK_FALSE(room.is_within_share(1, 10));
  CHECK(room.is_within_share(2, 500));
  CHECK_FALSE(room.is_within_share(2, 501));
  room.add(1, 900);
  CHECK_FALSE(room.is_within_share(2, 10));
  room.remove(1, 2000);
  CHECK(room.is_within_share(2, 1000));
}

}  // namespace cairn::net::kafka
