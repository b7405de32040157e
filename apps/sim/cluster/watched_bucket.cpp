#include "apps/sim/cluster/watched_bucket.hpp"

#include "actors/history/catalog.hpp"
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

std::shared_ptr<watched_bucket> watched_bucket::elsewhere() {
  if (!elsewhere_) elsewhere_ = std::make_shared<watched_bucket>(dice_.random_u64());
  return elsewhere_;
}

const std::string* watched_bucket::find_anywhere(const std::string& name) const {
  const std::string* const here = objects_.find(name);
  return here == nullptr && elsewhere_ ? elsewhere_->objects_.find(name) : here;
}

// A node that deletes an object has applied the commit that replaced it, and is watched first.
std::string watched_bucket::watch(const actors::applied_streams& streams, const model& records) {
  confirmed_to_ = std::max(confirmed_to_, streams.confirmed_to().value());
  unread_from_ = end_;
  std::vector<actors::pack_row> rows;
  const std::string* catalog = nullptr;
  streams.with_state([&](const actors::stream_state& state, const auto&) {
    const v1::HistoryRow& head = state.history().head();
    if (head.catalog().job() > catalog_job_) {
      catalog_job_ = head.catalog().job();
      catalog_ = actors::name_of(head.catalog());
      catalog = objects_.find(catalog_);
      catalogued_.clear();
    }
    if (head.last_commit() <= last_commit_) return;
    last_commit_ = head.last_commit();
    rows = state.history().packs_in(0, UINT64_MAX);
    end_ = state.history().end();
    needed_.clear();
  });
  if (catalog != nullptr) {
    const auto content = actors::decode_catalog(*catalog);
    if (!content) return catalog_ + " is damaged";
    for (const v1::PackRow& row : content->packs()) {
      if (row.file_bytes() != 0 || records.has_live(row.begin(), row.end(), false))
        catalogued_.push_back({actors::name_of(row), row.begin(), row.end(), {}});
    }
  }
  for (const actors::pack_row& row : rows) {
    if (row->file_bytes() == 0) {
      // A later pack may cover its gaps. If not, the final reads fail.
      if (!records.has_live(row->begin(), row->end(), false)) continue;
      return fmt::format("positions {} to {} have live records, but their packs were dropped",
                         row->begin(), row->end() - 1);
    }
    pack& known = packs_[row->token()];
    needed_.push_back(&known);
    if (!known.name.empty()) continue;
    known = {actors::name_of(*row), row->begin(), row->end(), {}};
    const std::string* const bytes = find_anywhere(known.name);
    if (bytes == nullptr) continue;
    if (auto read = read_records(dice_, *row, *bytes, known.records); !read)
      return fmt::format("pack {} is damaged: {}", known.name, read.error().detail);
  }
  return {};
}

std::string watched_bucket::check(const model& records) {
  for (const pack* const one : needed_) {
    if (objects_.find(one->name) != nullptr || lost_.contains(one->name)) continue;
    if (find_anywhere(one->name) == nullptr)
      return fmt::format("pack {} is needed, but is not in the bucket", one->name);
    if (one->begin < confirmed_to_)
      return fmt::format("a node relies on pack {}, which only one machine has", one->name);
  }
  std::string wrong;
  std::erase_if(catalogued_, [&](const pack& one) {
    if (find_anywhere(one.name) != nullptr) return false;
    if (!lost_.contains(one.name) && records.has_live(one.begin, one.end))
      wrong = fmt::format("a recovery from {} needs pack {}, which is gone", catalog_, one.name);
    return true;
  });
  return wrong;
}

bool watched_bucket::lose(const pack& one) {
  const std::string* const bytes = objects_.find(one.name);
  if (bytes == nullptr) return false;
  lost_[one.name] = *bytes;
  objects_.lose(one.name);
  return true;
}

void watched_bucket::lose_unread() {
  if (!needed_.empty() && needed_.back()->begin >= unread_from_) lose(*needed_.back());
}

bool watched_bucket::lose_any() {
  return !needed_.empty() && lose(*needed_[dice_.random_u64() % needed_.size()]);
}

void watched_bucket::put_back() {
  for (const pack* const one : needed_) {
    const auto lost = lost_.find(one->name);
    if (lost == lost_.end()) continue;
    static_cast<void>(objects_.open()->put(lost->first, lost->second));
    if (objects_.find(one->name) != nullptr) lost_.erase(lost);
  }
}

bool watched_bucket::is_whole() const {
  return std::ranges::all_of(
      needed_, [this](const pack* one) { return objects_.find(one->name) != nullptr; });
}

bool watched_bucket::has_catalog_after(std::uint64_t job) const {
  return catalog_job_ > job && objects_.find(catalog_) != nullptr;
}

}  // namespace cairn::sim
