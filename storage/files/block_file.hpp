// Files that are written once, from front to back. A block is a size, a checksum and that many
// bytes.
#pragma once

#include "storage/base/lru_cache.hpp"
#include "storage/base/units.hpp"
#include "storage/files/env.hpp"

#include <memory>
#include <string>

namespace cairn::storage {

inline constexpr std::uint64_t k_block_header_bytes = 12;

void put_block(std::string& to, std::string_view content);

/// Owner: one thread. Removes the file on destruction, unless finish() has succeeded.
class block_writer {
public:
  /// For files of records, whose writer has to keep up with large appends.
  static constexpr std::size_t k_bulk_step_bytes = 4 * k_mib_bytes;

  /// Syncs in small steps, because each sync of the log waits for the steps in progress.
  block_writer(env& env, std::string path);
  /// Syncs whenever `step_bytes` have come together. A block is never divided.
  block_writer(env& env, std::string path, std::size_t step_bytes)
      : env_(&env), path_(std::move(path)), step_bytes_(step_bytes) {}
  /// Writes no file. End with take_bytes() instead of finish(). After the first few MiB it reserves
  /// `large_bytes` at once, because a buffer that doubles needs three times its size.
  explicit block_writer(std::size_t large_bytes) : large_bytes_(large_bytes) {}
  ~block_writer();
  block_writer(const block_writer&) = delete;
  block_writer& operator=(const block_writer&) = delete;

  /// Changes the step from the next bytes on. @pre it writes a file, and `bytes` is positive.
  void set_step_bytes(std::size_t bytes) { step_bytes_ = bytes; }
  /// finish() reports any error.
  void add_bytes(std::string_view bytes);
  void add_block(std::string_view content);
  [[nodiscard]] std::uint64_t size_bytes() const { return written_ + buffer_.size(); }
  /// File and name are durable on return. disk_full, io_error.
  [[nodiscard]] status finish();
  [[nodiscard]] std::string take_bytes() { return std::move(buffer_); }

private:
  [[nodiscard]] status flush();

  env* const env_ = nullptr;
  const std::string path_;
  std::size_t step_bytes_ = SIZE_MAX;
  const std::size_t large_bytes_ = 0;
  std::unique_ptr<file> file_;
  std::string buffer_;
  std::uint64_t written_ = 0;
  status outcome_;
  bool finished_ = false;
};

/// The bytes of a file that is not on the disk. Thread-safe.
class byte_source {
public:
  virtual ~byte_source() = default;
  /// Exactly that range, or any error. May wait for the network.
  [[nodiscard]] virtual result<shared_bytes> read(std::uint64_t at, std::uint64_t size) = 0;
};

/// Files that stay open between reads, by number. Whoever removes one must erase it here.
using kept_files = lru_cache<std::uint64_t, std::shared_ptr<file>>;

/// Opens the file at the first read. Errors: corruption if it is missing, unreadable or damaged;
/// overloaded without a free descriptor; would_block only with `cached_only`.
class block_reader {
public:
  /// With a `source`, `path` is only for messages. It and `kept` must outlive this.
  block_reader(env& env, std::string path, bool cached_only = false, byte_source* source = nullptr,
               kept_files* kept = nullptr, std::uint64_t number = 0)
      : env_(env),
        path_(std::move(path)),
        cached_only_(cached_only),
        source_(source),
        kept_(kept),
        number_(number) {}

  [[nodiscard]] result<shared_bytes> bytes(std::uint64_t at, std::uint64_t size);
  /// Reads the block that starts at `at`. It must end at or before `end`.
  [[nodiscard]] result<shared_bytes> block(std::uint64_t at, std::uint64_t end);
  /// See file::will_read(). Leaves any error to the read.
  void will_read(std::uint64_t at, std::uint64_t size);
  /// Also takes the file out of `kept`, because a repair may replace it.
  [[nodiscard]] error damage(std::uint64_t at) const;

private:
  [[nodiscard]] status open();

  env& env_;
  std::string path_;
  const bool cached_only_;
  byte_source* const source_;
  kept_files* const kept_;
  const std::uint64_t number_;  // in kept_
  std::shared_ptr<file> file_;
};

}  // namespace cairn::storage
