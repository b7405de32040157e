// A bucket in memory that can be told to fail as real ones do. The seed of the sim_env and the
// sequence of calls determine everything that happens. One thread at a time, for all its clients.
#pragma once

#include "storage/objects/object_store.hpp"
#include "storage/sim/sim_env.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace cairn::testing {

/// Each `_one_in` fault hits one of that many requests on average. 0 means never.
struct bucket_faults {
  bool down = false;                     ///< every request fails, and does nothing
  std::uint64_t delay_ms = 0;            ///< each request advances the clock by up to this much
  std::uint64_t refused_one_in = 0;      ///< the request fails, and does nothing
  std::uint64_t answer_lost_one_in = 0;  ///< a change happens, but its request fails
  std::uint64_t late_one_in = 0;         ///< a request fails, and its change happens later
  std::uint64_t wrong_bytes_one_in = 0;  ///< a read has a flipped bit; the object stays intact
  std::uint64_t forgotten_one_in = 0;    ///< a put succeeds, but stores nothing
  bool full = false;                     ///< every put fails, and does nothing
};

class sim_bucket {
public:
  /// `world` gives the time and the random numbers, and must outlive the bucket.
  explicit sim_bucket(sim_env& world) : world_(world) {}

  /// A client, which has no lock(). The bucket must outlive it.
  [[nodiscard]] std::unique_ptr<storage::object_store> open();

  void set_faults(const bucket_faults& faults) { faults_ = faults; }
  /// Applies the changes that are still on their way.
  void settle();
  /// Removes an object behind the clients' backs. @pre it exists.
  void lose(const std::string& name);
  /// Flips a bit of an object for good. @pre it exists, and is not empty.
  void damage(const std::string& name);
  /// Null: there is no such object. Has no faults.
  [[nodiscard]] const std::string* find(const std::string& name) const;
  /// Sorted. Has no faults.
  [[nodiscard]] std::vector<std::string> names() const;

private:
  class client;
  struct object {
    std::string bytes;
    unix_ms modified_ms = 0;
  };
  struct change {
    std::string name;
    std::optional<std::string> bytes;  ///< nothing: remove the object
  };

  [[nodiscard]] bool strikes(std::uint64_t one_in);
  status begin_request();
  status request_change(change wanted);
  void apply(change wanted);
  void flip_bit(std::string& bytes);

  sim_env& world_;
  bucket_faults faults_;
  std::map<std::string, object> objects_;
  std::vector<change> late_;
};

}  // namespace cairn::testing
