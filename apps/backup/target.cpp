#include "apps/backup/target.hpp"

#include "storage/files/paths.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/files/whole_file.hpp"
#include "storage/files/write_all.hpp"

#include <ctime>
#include <fmt/format.h>
#include <numeric>
#include <sys/stat.h>
#include <unistd.h>

namespace cairn::backup {
namespace {

class directory_target final : public target {
public:
  explicit directory_target(std::string path) : path_(std::move(path)) {}

  status lock() override {
    if (auto made = env_->make_directories(path_); !made) return made;
    // The owner could not read root's files, and could redirect root's writes with links.
    struct stat facts {};
    if (::geteuid() == 0 && ::stat(path_.c_str(), &facts) == 0 && facts.st_uid != 0)
      return error{
          errc::invalid_argument,
          fmt::format("{0} belongs to user {1}, so root must not write there. Start the command "
                      "with 'runuser -u $(id -nu {1}) --', or use another directory",
                      path_, facts.st_uid)};
    auto taken = env_->lock_directory(path_);
    if (taken.code() == errc::locked)
      return error{errc::locked, taken.error().detail + "; wait for that backup to finish"};
    if (!taken) return taken.error();
    lock_ = *std::move(taken);
    return {};
  }
  status put(const std::string& name, std::string_view bytes) override {
    const std::string path = storage::join_path(path_, name);
    const status written = storage::replace_whole_file(*env_, path, as_byte_span(bytes));
    // A node on this machine needs the page cache more.
    if (auto file = env_->open(path, storage::open_mode::read)) (*file)->drop_cache();
    return written;
  }
  result<shared_bytes> get(const std::string& name) override {
    return storage::read_whole_file(*env_, storage::join_path(path_, name), k_object_bytes_max);
  }
  result<object_sizes> list(const std::string& prefix) override {
    object_sizes found;
    const auto entries = env_->list(path_);
    if (entries.code() == errc::not_found) return found;
    if (!entries) return entries.error();
    for (const auto& entry : *entries) {
      if (entry.name.starts_with(prefix)) found[entry.name] = entry.size_bytes;
    }
    return found;
  }
  status remove(const std::string& name) override {
    const status removed = env_->remove(storage::join_path(path_, name));
    return removed ? env_->sync_directory(path_) : removed;
  }

private:
  const std::string path_;
  const std::unique_ptr<storage::env> env_ = storage::make_posix_env();
  std::unique_ptr<storage::directory_lock> lock_;
};

/// Unpacked, it is a directory_target. The format is POSIX ustar.
class tar_target final : public target {
public:
  ~tar_target() override {
    if (!written_.empty())
      static_cast<void>(write_all(STDOUT_FILENO, std::string(2 * k_block_bytes, '\0')));
  }

  status lock() override { return {}; }
  status put(const std::string& name, std::string_view bytes) override {
    std::string head(k_block_bytes, '\0');
    const auto set = [&head](std::size_t at, std::string_view text) {
      text.copy(&head[at], text.size());
    };
    set(0, name);
    set(100, fmt::format("0000600 0000000 0000000 {:011o} {:011o} {:8}0", bytes.size(),
                         std::time(nullptr), ""));
    set(257, "ustar");
    set(263, "00");
    set(148, fmt::format("{:07o}", std::accumulate(head.begin(), head.end(), 0)));
    const std::string padding(-bytes.size() % k_block_bytes, '\0');
    for (const auto part : std::initializer_list<std::string_view>{head, bytes, padding}) {
      if (const int code = write_all(STDOUT_FILENO, part); code != 0)
        return error{errc::io_error, fmt::format("standard output: {}", std::strerror(code))};
    }
    written_[name] = bytes.size();
    return {};
  }
  result<shared_bytes> get(const std::string& name) override { return remove(name).error(); }
  result<object_sizes> list(const std::string& prefix) override {
    object_sizes found = written_;
    std::erase_if(found, [&](const auto& one) { return !one.first.starts_with(prefix); });
    return found;
  }
  status remove(const std::string&) override {
    return error{errc::io_error, "standard output can only be written"};
  }

private:
  static constexpr std::size_t k_block_bytes = 512;
  object_sizes written_;
};

}  // namespace

result<std::unique_ptr<target>> open_target(const std::string& where,
                                            const std::atomic<bool>& stop) {
  if (where == "-") return {std::make_unique<tar_target>()};
  if (where.starts_with("s3://")) return open_bucket(where.substr(5), stop);
  // A URL, or HOST:PATH as for scp.
  if (where.empty() || where.find(':') < where.find('/'))
    return error{errc::invalid_argument,
                 fmt::format("invalid target '{}': expected a local directory or s3://BUCKET/PATH. "
                             "Put ./ before a name with a colon",
                             where)};
  return {std::make_unique<directory_target>(where)};
}

}  // namespace cairn::backup
