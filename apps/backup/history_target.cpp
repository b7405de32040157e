#include "apps/backup/history_target.hpp"

#include "apps/backup/s3/s3_store.hpp"
#include "storage/base/units.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/objects/directory_store.hpp"
#include "storage/objects/silence_watch.hpp"

namespace cairn::backup {
namespace {

/// Several nodes share it, so it has no lock. It may be a mount, so it can hang, and being missing
/// does not make it empty.
class shared_directory final : public storage::directory_store {
public:
  shared_directory(const std::shared_ptr<storage::env>& files, std::string path,
                   storage::silence_watch& watch)
      : directory_store(files, std::move(path)), files_(files), watch_(watch) {}

  status create() override { return files_->make_directories(path()); }
  status put(const std::string& name, std::string_view bytes) override {
    put_bytes_ = bytes.size();
    return checked(put_bytes_, [&] { return directory_store::put(name, bytes); });
  }
  result<shared_bytes> get(const std::string& name) override {
    return checked(std::exchange(put_bytes_, 0), [&] { return directory_store::get(name); });
  }
  result<shared_bytes> get_range(const std::string& name, std::uint64_t first,
                                 std::uint64_t size_bytes) override {
    return checked(size_bytes, [&] { return directory_store::get_range(name, first, size_bytes); });
  }
  result<storage::object_list> list(const std::string& prefix) override {
    return checked(0, [&] { return directory_store::list(prefix); });
  }
  /// Also removes what an interrupted put() has left.
  status remove(const std::string& name) override {
    return checked(0, [&] {
      const status removed =
          files_->remove(describe(name) + std::string(storage::k_temporary_suffix));
      return removed ? directory_store::remove(name) : removed;
    });
  }

private:
  // A file system shows no progress, so each MiB may take a second.
  template <class Work>
  std::invoke_result_t<Work> checked(std::uint64_t size_bytes, Work work) {
    storage::silence_watch::request waiting(watch_);
    waiting.progressed(storage::silence_watch::clock::now() +
                       std::chrono::seconds(size_bytes / k_mib_bytes));
    const auto exists = [this] { return files_->free_bytes(path()).code() != errc::not_found; };
    if (exists()) {
      if (auto outcome = work(); exists()) return outcome;
    }
    return error{errc::invalid_argument,
                 fmt::format("the directory {} does not exist; mount or create it", path())};
  }

  const std::shared_ptr<storage::env> files_;
  storage::silence_watch& watch_;
  std::uint64_t put_bytes_ = 0;  // the next get() probably reads them back
};

class history_target final : public storage::object_target {
public:
  explicit history_target(std::string where) : where_(std::move(where)) {}

  result<std::unique_ptr<storage::object_store>> open(patience /*how*/) override {
    return {std::make_unique<shared_directory>(files_, where_, watch_)};
  }
  [[nodiscard]] std::uint64_t silence_ms() const override {
    return static_cast<std::uint64_t>(watch_.longest().count());
  }
  [[nodiscard]] std::size_t threads_max() const override { return 64; }
  [[nodiscard]] std::string name() const override { return where_; }

private:
  const std::string where_;
  const std::shared_ptr<storage::env> files_ = storage::make_posix_env();
  storage::silence_watch watch_;
};

}  // namespace

result<std::shared_ptr<storage::object_target>> open_history_target(const std::string& where) {
  if (where.starts_with("s3://")) return s3::open_bucket(where.substr(5), std::getenv);
  // A forgotten s3:// must not move the only copy into the working directory.
  if (!where.starts_with('/') && !where.starts_with("./") && !where.starts_with("../"))
    return error{errc::invalid_argument,
                 "expected s3://BUCKET/PATH, or a directory that starts with / or ./"};
  return {std::make_shared<history_target>(where)};
}

}  // namespace cairn::backup
