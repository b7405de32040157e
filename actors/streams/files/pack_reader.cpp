#include "actors/streams/files/pack_reader.hpp"

#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/files/byte_origin.hpp"
#include "storage/files/paths.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_directory_memory_bytes = 32 * k_mib_bytes;
constexpr std::uint64_t k_failure_shown_ns = 30'000'000'000;

/// The bytes of a pack. Without `objects`, it has none, for the reason `missing`.
class pack_source final : public storage::byte_source {
public:
  pack_source(std::shared_ptr<storage::object_reader> objects, storage::stored_object object,
              std::string_view missing)
      : objects_(std::move(objects)), object_(std::move(object)), missing_(missing) {}

  result<shared_bytes> read(std::uint64_t at, std::uint64_t size) override {
    if (!objects_) return error{errc::unavailable, std::string(missing_)};
    if (at > object_.size_bytes || size > object_.size_bytes - at)
      return error{errc::corruption, fmt::format("{}: damaged at byte {}", object_.name, at)};
    if (at < object_.tail_at) read_bytes_ += size;
    return objects_->read(object_, at, size);
  }

  /// True once for each eighth of the pack that is read. Scattered reads seldom get that far.
  [[nodiscard]] bool is_busy() {
    if (read_bytes_ < std::max(object_.size_bytes / 8, storage::object_reader::k_chunk_bytes))
      return false;
    read_bytes_ = 0;
    return true;
  }
  [[nodiscard]] status probe() const {
    if (!objects_) return error{errc::unavailable, std::string(missing_)};
    return objects_->probe(object_);
  }
  void prefetch() const {
    if (objects_) objects_->prefetch(object_);
  }

private:
  const std::shared_ptr<storage::object_reader> objects_;
  const storage::stored_object object_;
  const std::string_view missing_;
  std::atomic<std::uint64_t> read_bytes_ = 0;
};

pack_source& source_of(const storage::run_file& pack) {
  auto* const source = dynamic_cast<pack_source*>(pack.source.get());
  CAIRN_CHECK(source != nullptr, "{} is not a pack", pack.path);
  return *source;
}

}  // namespace

pack_reader::pack_reader(storage::env& env, const history_config& config,
                         const std::string& directory)
    : env_(env),
      target_name_(config.target ? config.target->name() : "."),
      objects_(config.target ? std::make_shared<storage::object_reader>(
                                   env, config.target, directory, config.cache_bytes)
                             : nullptr) {}

std::shared_ptr<storage::run_file> pack_reader::open(const v1::PackRow& pack) const {
  const storage::run_file_info info{.number = pack.token(),
                                    .cleaned = true,
                                    .begin = pack.begin(),
                                    .end = pack.end(),
                                    .file_bytes = pack.file_bytes(),
                                    .directory_at = pack.directory_at(),
                                    .run_bytes = pack.run_bytes(),
                                    .first_ms = pack.first_ms(),
                                    .last_ms = pack.last_ms(),
                                    .compressed_bytes = pack.compressed_bytes(),
                                    .run_count = pack.run_count()};
  const std::string name = pack_name(pack.job(), pack.token());
  auto source = std::make_shared<pack_source>(
      objects_, storage::stored_object{pack.token(), name, pack.file_bytes(), pack.directory_at()},
      k_no_history_target);
  return std::make_shared<storage::run_file>(
      env_, storage::join_path(target_name_, name), info, std::move(source),
      storage::byte_shift{k_first_stream_id, pack.bytes_shift()});
}

std::shared_ptr<storage::run_file> pack_reader::open_unknown(std::uint64_t begin,
                                                             std::uint64_t end) const {
  const storage::run_file_info info{.number = k_pack_token_bit,
                                    .cleaned = true,
                                    .begin = begin,
                                    .end = end,
                                    .file_bytes = storage::k_block_header_bytes,
                                    .last_ms = k_setting_max};
  auto source = std::make_shared<pack_source>(nullptr, storage::stored_object{},
                                              "this node is still catching up");
  return std::make_shared<storage::run_file>(env_, target_name_, info, std::move(source),
                                             storage::byte_shift{});
}

status pack_reader::probe(const storage::run_file& pack) {
  return source_of(pack).probe();
}

void pack_reader::used(const std::shared_ptr<storage::run_file>& pack, const status& outcome) {
  if (outcome.code() == errc::corruption && objects_) objects_->cache().forget(pack->info.number);
  const std::uint64_t bytes = pack->memory_bytes();
  const std::lock_guard lock(mutex_);
  if (!outcome)
    failure_ = {pack->info.begin, outcome.error(), env_.monotonic_ns(), pack->info.number};
  if (bytes == 0 || !is_loaded_.insert(pack.get()).second) return;
  // A pack that only this list holds cannot be read again: it was replaced, or its job has ended.
  std::erase_if(loaded_, [this](const auto& one) {
    if (one.first.use_count() > 1) return false;
    is_loaded_.erase(one.first.get());
    loaded_bytes_ -= one.second;
    return true;
  });
  // Counts the pack itself too, so that the list stays short.
  loaded_bytes_ += loaded_.emplace_back(pack, bytes + k_kib_bytes).second;
  for (; loaded_bytes_ > k_directory_memory_bytes; loaded_.pop_front()) {
    const auto& [oldest, oldest_bytes] = loaded_.front();
    oldest->unload();
    is_loaded_.erase(oldest.get());
    loaded_bytes_ -= oldest_bytes;
  }
}

std::optional<pack_failure> pack_reader::recent_failure() {
  const std::lock_guard lock(mutex_);
  if (failure_ && env_.monotonic_ns() - failure_->at_ns > k_failure_shown_ns) failure_.reset();
  return failure_;
}

void pack_reader::look_ahead(const storage::run_file& pack, const storage::run_file* next) const {
  if (!objects_ || !source_of(pack).is_busy()) return;
  source_of(pack).prefetch();
  if (next != nullptr) source_of(*next).prefetch();
}

}  // namespace cairn::actors
