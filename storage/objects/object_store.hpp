// A flat set of named objects, each written whole: a directory, a bucket, or a simulated bucket.
#pragma once

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace cairn::storage {

inline constexpr std::uint64_t k_object_bytes_max = 256 * 1024 * 1024;

struct object_facts {
  std::uint64_t size_bytes = 0;
  unix_ms modified_ms = 0;  ///< by the store's clock; 0 if the store does not tell
};
using object_list = std::map<std::string, object_facts>;

/// Every call blocks. One thread at a time: open a store once for each thread that needs it.
///
/// Every call may fail with unavailable (trying later may help) or io_error. A put() or remove()
/// that failed may still take effect, even later. A store may return wrong bytes, so objects need
/// checksums of their own. A name is not empty, "." or "..", and has no slash.
class object_store {
public:
  virtual ~object_store() = default;

  /// Creates or replaces the object. It is complete and durable on return. disk_full.
  /// @pre bytes.size() <= k_object_bytes_max
  virtual status put(const std::string& name, std::string_view bytes) = 0;
  /// not_found.
  virtual result<shared_bytes> get(const std::string& name) = 0;
  /// Exactly the bytes [first, first + size_bytes). not_found; corruption: the object is shorter.
  /// @pre 0 < size_bytes <= k_object_bytes_max
  virtual result<shared_bytes> get_range(const std::string& name, std::uint64_t first,
                                         std::uint64_t size_bytes) = 0;
  /// All objects whose names start with the prefix.
  virtual result<object_list> list(const std::string& prefix) = 0;
  /// Succeeds if there is no such object.
  virtual status remove(const std::string& name) = 0;
  /// As remove(), for a program that is ending: one short attempt, even after an interruption.
  virtual status remove_at_exit(const std::string& name) { return remove(name); }

  /// Creates the place itself if it is missing, and if this kind of store can.
  virtual status create() { return {}; }
  /// Keeps out the writers that also call this, until the store is destroyed. locked: another has
  /// the lock. unsupported: the store has no locks; see guarded_store.hpp.
  virtual status lock() { return error{errc::unsupported, "this store has no locks"}; }
  /// True if the store is known to keep a hidden version of what is removed.
  [[nodiscard]] virtual bool keeps_versions() { return false; }
  /// The object's path or URL, for messages.
  [[nodiscard]] virtual std::string describe(std::string_view name) const = 0;

  [[nodiscard]] static bool is_name(std::string_view name) {
    return !name.empty() && name != "." && name != ".." && !name.contains('/');
  }

protected:
  static void check_name(std::string_view name) {
    CAIRN_CHECK(is_name(name), "invalid object name '{}'", name);
  }
  static void check_range(std::uint64_t first, std::uint64_t size_bytes) {
    CAIRN_CHECK(size_bytes > 0 && size_bytes <= k_object_bytes_max && first <= INT64_MAX,
                "invalid range of {} bytes at {}", size_bytes, first);
  }
  [[nodiscard]] error failure(errc code, std::string_view name, std::string_view why) const {
    return {code, fmt::format("{}: {}", describe(name), why)};
  }
  [[nodiscard]] error too_short(std::string_view name, std::uint64_t end) const {
    return failure(errc::corruption, name, fmt::format("expected at least {} bytes", end));
  }
};

}  // namespace cairn::storage
