#include "apps/backup/history_target.hpp"

#include "apps/backup/s3/s3_store.hpp"
#include "apps/backup/target.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/objects/directory_store.hpp"

namespace cairn::backup {
namespace {

/// Several nodes share it, so it has no lock.
class shared_directory final : public storage::directory_store {
public:
  shared_directory(const std::shared_ptr<storage::env>& files, std::string path)
      : directory_store(files, std::move(path)), files_(files) {}

  status put(const std::string& name, std::string_view bytes) override {
    if (auto made = files_->make_directories(path()); !made) return made;
    return directory_store::put(name, bytes);
  }
  /// Also removes what an interrupted put() has left.
  status remove(const std::string& name) override {
    if (auto removed = files_->remove(describe(name) + std::string(storage::k_temporary_suffix));
        !removed)
      return removed;
    return directory_store::remove(name);
  }

private:
  const std::shared_ptr<storage::env> files_;
};

class history_target final : public storage::object_target {
public:
  explicit history_target(std::string where) : where_(std::move(where)) {}

  result<std::unique_ptr<storage::object_store>> open(patience how) override {
    if (!where_.starts_with("s3://")) return {std::make_unique<shared_directory>(files_, where_)};
    return s3::open_store(std::string_view(where_).substr(5), std::getenv, stop_,
                          how == patience::client_waits);
  }
  void interrupt() override { stop_ = true; }
  [[nodiscard]] std::size_t threads_max() const override { return 64; }
  [[nodiscard]] std::string name() const override { return where_; }

private:
  const std::string where_;
  const std::shared_ptr<storage::env> files_ = storage::make_posix_env();
  std::atomic<bool> stop_ = false;
};

}  // namespace

result<std::shared_ptr<storage::object_target>> open_history_target(const std::string& where) {
  const std::atomic<bool> stop = false;
  // A forgotten s3:// must not move the only copy into the working directory.
  if (!where.starts_with("s3://") && !where.starts_with('/') && !where.starts_with("./") &&
      !where.starts_with("../"))
    return error{errc::invalid_argument,
                 "expected s3://BUCKET/PATH, or a directory that starts with / or ./"};
  if (const auto checked = open_target(where, stop); !checked) return checked.error();
  return {std::make_shared<history_target>(where)};
}

}  // namespace cairn::backup
