#include "apps/sim/watched_bucket.hpp"

#include "actors/state/history_table.hpp"
#include "actors/state/stream_state.hpp"

namespace cairn::sim {
namespace {

class whole_object final : public storage::byte_source {
public:
  explicit whole_object(const std::string& bytes)
      : bytes_(shared_bytes::from(std::string(bytes))) {}
  result<shared_bytes> read(std::uint64_t at, std::uint64_t size) override {
    return bytes_.slice(at, size);
  }

private:
  const shared_bytes bytes_;
};

status read_records(storage::env& env, const v1::PackRow& row, const std::string& bytes,
                    std::vector<shared_bytes>& to) {
  if (bytes.size() != row.file_bytes()) return error{errc::corruption, "it has another size"};
  const storage::run_file file(env, "",
                               {.number = row.token(),
                                .cleaned = true,
                                .file_bytes = row.file_bytes(),
                                .directory_at = row.directory_at(),
                                .run_bytes = row.run_bytes(),
                                .compressed_bytes = row.compressed_bytes()},
                               std::make_shared<whole_object>(bytes), {});
  std::vector<storage::run> runs;
  if (auto found = file.scan(0, 0, SIZE_MAX, false, runs); !found) return found;
  return file.read(runs, false, to);
}

}  // namespace

// A node that deletes an object has applied the commit that replaced it, and is watched first.
std::string watched_bucket::watch(const actors::applied_streams& streams) {
  confirmed_to_ = std::max(confirmed_to_, streams.confirmed_to().value());
  std::vector<actors::pack_row> rows;
  streams.with_state([&](const actors::stream_state& state, const auto&) {
    if (state.history().head().last_commit() <= last_commit_) return;
    last_commit_ = state.history().head().last_commit();
    rows = state.history().packs_in(0, UINT64_MAX);
    needed_.clear();
  });
  for (const actors::pack_row& row : rows) {
    if (row->file_bytes() == 0) continue;
    needed_.push_back(row->token());
    const auto [known, is_new] = packs_.try_emplace(
        row->token(), pack{actors::pack_name(row->job(), row->token()), row->end(), {}});
    const std::string* const bytes = objects_.find(known->second.name);
    if (!is_new || bytes == nullptr) continue;
    if (auto read = read_records(dice_, *row, *bytes, known->second.records); !read)
      return fmt::format("pack {} is damaged: {}", known->second.name, read.error().detail);
  }
  for (const std::uint64_t token : needed_) {
    if (!lost_.contains(token) && objects_.find(packs_[token].name) == nullptr)
      return fmt::format("pack {} is needed, but is not in the bucket", packs_[token].name);
  }
  return {};
}

void watched_bucket::lose_unconfirmed() {
  if (needed_.empty()) return;
  const std::uint64_t begin = needed_.size() > 1 ? packs_[needed_.rbegin()[1]].end : 0;
  if (confirmed_to_ > begin || !lost_.insert(needed_.back()).second) return;
  objects_.lose(packs_[needed_.back()].name);
}

}  // namespace cairn::sim
