#include "apps/sim/faults/bucket_mishaps.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "apps/sim/faults/bucket_faults.hpp"
#include "apps/sim/faults/member_changes.hpp"

namespace cairn::sim {
namespace {

constexpr option k_mishap_interval{"mishap_ms", 1000};
constexpr std::uint64_t k_copy_life_ns = 8 * k_ns_per_s;

}  // namespace

void bucket_mishaps::draw(swarm& s, dice& d) {
  for (const option* const one : k_mishaps)
    s.set(*one, 0);
  if (is_on(s) && !d.one_in(4)) s.set(*k_mishaps.at(d.below(k_mishaps.size())), 1);
  if (s[opt::own_bucket] != 0) s.set(opt::transfer_ms, d.between(500, 3000));  // so that it leads
}

void bucket_mishaps::start() {
  if (std::ranges::any_of(k_mishaps, [this](const option* one) { return has(*one); }))
    every(k_mishap_interval, [this] { happen(); });
  tend();
}

void bucket_mishaps::configure(const node& n, node_config& config) const {
  if (has(opt::own_bucket) && n.index == 0 && cluster_.has_faults())
    config.store.history.target = cluster_.bucket->elsewhere();
}

void bucket_mishaps::happen() {
  watched_bucket& bucket = *cluster_.bucket;
  if (loses_packs() && random_.one_in(3) && bucket.lose_any()) {
    cluster_.note("a pack is lost");
    counts_.add("bucket", "lost packs");
  }
  const node& n = has(opt::standbys) ? cluster_.nodes.back() : any_node();
  if (!lone_node::can_copy(n)) return;
  if (has(opt::recovery) && !drill_ && !bucket.packs().empty() && random_.coin()) {
    n.note("its disk is kept for a recovery");
    drill_ = std::make_unique<recovery_drill>(n, random_.next());
  }
  // A copy must not begin with a takeover, which says that the original is gone.
  const v1::HistoryRow head = head_of(*n.store);
  if (!has(opt::started_copy) || copy_ || head.takes_over() ||
      bucket.objects().find(actors::k_owner_name) == nullptr || !random_.one_in(3))
    return;
  n.note("a copy of it starts: last job", head.last_job());
  copy_ = std::make_unique<lone_node>(n, random_.next(), cluster_.bucket, "c");
  copy_->erase_everything();
  drive_copy(head, cluster_.now_ns());
}

// A copy that the original leaves alone during its wait cannot be told from the cluster. It is
// stopped just in time.
void bucket_mishaps::drive_copy(const v1::HistoryRow& origin, std::uint64_t begun_ns) {
  const std::uint64_t age_ns = cluster_.now_ns() - begun_ns;
  const bool has_waited = age_ns >= 3 * origin.catalog().interval_ms() * k_ns_per_ms;
  const bool is_outrun = cluster_.bucket->has_catalog_after(origin.last_job());
  if (!cluster_.has_faults() || age_ns > k_copy_life_ns || (has_waited && !is_outrun)) {
    cluster_.note("the copy stops: has waited, is outrun", has_waited, is_outrun);
    if (has_waited && is_outrun) counts_.add("bucket", "outrun copies");
    return copy_.reset();
  }
  const std::uint64_t due_ns = copy_->work(cluster_.now_ns());
  if (auto wrong = cluster_.bucket->check(model_); !wrong.empty())
    return cluster_.fail("a copy has worked: " + wrong);
  cluster_.after(cluster_.time_to(due_ns) + random_.below(50 * k_ns_per_ms),
                 [this, origin, begun_ns] { drive_copy(origin, begun_ns); });
}

// The operator does only what the run's mishap calls for. Other runs must get by without one,
// unless a PUT can arrive after the last deletion of its object.
void bucket_mishaps::tend() {
  if (cluster_.keepers_rest) return;
  cluster_.after(1 + random_.below(2 * k_ns_per_s), [this] { tend(); });
  const bool is_calm = !cluster_.has_faults();
  if (!is_calm && !random_.one_in(3)) return;
  if (has(opt::packs_put_back)) cluster_.bucket->put_back();
  node* const leader = cluster_.leader();
  if (leader == nullptr) return;
  const bool tidies = is_calm && (has(opt::started_copy) || has(opt::own_bucket) ||
                                  request_faults_of(options_).late_one_in != 0);
  const advice_taken taken{.trims = has(opt::packs_given_up),
                           .takeover = tidies,
                           .discard = tidies,
                           .ends_undo = has(opt::packs_given_up) && is_calm};
  for (append_item& step : follow_advice(*leader->store, taken))
    leader->send(std::move(step));
}

void bucket_mishaps::settle() {
  watched_bucket& bucket = *cluster_.bucket;
  if (has(opt::own_bucket)) cluster_.nodes[0].crash();
  if (loses_packs())
    cluster_.run_until("waits until no pack is missing", [&] { return bucket.is_whole(); });
  if (!drill_) return;
  counts_.add("bucket", "recoveries");
  const auto wrong = drill_->run(bucket, model_, request_faults_of(options_), cluster_.now_ns());
  if (drill_->was_refused()) counts_.add("bucket", "refused takeovers");
  if (!wrong.empty()) cluster_.fail("after a recovery: " + wrong);
}

}  // namespace cairn::sim
