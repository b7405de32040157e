#include "actors/history/bucket_tenure.hpp"

#include "actors/history/catalog.hpp"
#include "storage/base/planted_bug.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_tenure_ms_ns = 1'000'000;
/// A listing of all objects is due after an interval for each this many, so its cost stays level.
constexpr std::uint64_t k_objects_per_interval = 100;

bool has_name(const google::protobuf::RepeatedPtrField<std::string>& names,
              const std::string& name) {
  return std::ranges::find(names, name) != names.end();
}

bool are_equal(const v1::BucketFindings& a, const v1::BucketFindings& b) {
  return a.SerializeAsString() == b.SerializeAsString();
}

bool have_same_jobs(const v1::HistoryRow& a, const v1::HistoryRow& b) {
  return a.last_job() == b.last_job() && a.open_token() == b.open_token();
}

/// The name of one whose content could not be read; empty: there is none.
std::string damaged_one(const std::map<std::string, v1::Catalog>& catalogs) {
  const auto found = std::ranges::find_if(
      catalogs, [](const auto& one) { return is_damaged_catalog(one.second); });
  return found == catalogs.end() ? "" : found->first;
}

}  // namespace

// --- looking -------------------------------------------------------------------------------------

void bucket_tenure::watch(const v1::HistoryRow& head, std::uint64_t interval_ms) {
  inherits_takeover_ &= head.takes_over();
  if (interval_ms_ == 0 && interval_ms != 0) has_waited_ = false;
  // A new leader may not have applied its predecessor's last job at its first look.
  const bool was_behind = !obstacle_.empty() && !have_same_jobs(head, head_);
  if (std::exchange(interval_ms_, interval_ms) != interval_ms || was_behind ||
      head.takes_over() != head_.takes_over() ||
      (!are_equal(head.findings(), head_.findings()) &&
       !are_equal(head.findings(), found_.findings())))
    look_again();
  if (now_ns() >= look_at_ns_) look(scope::catalogs);
  const bool is_told = is_current_ && are_equal(head.findings(), found_.findings());
  if (is_current_ && !must_answer_) writes_ = may_write() && (writes_ || is_told);
  takes_over_ = head.takes_over() || (takes_over_ && !is_told);
}

std::uint64_t bucket_tenure::due_ns() const {
  return std::max(look_at_ns_, looking_.at_ns);
}

bool bucket_tenure::look(scope at) {
  const std::uint64_t begun_ns = now_ns();
  if (!looking_.is_due(begun_ns)) return false;
  command_.reset();
  const status looked = try_to_look(begun_ns >= list_all_at_ns_ ? scope::all_objects : at);
  is_current_ = looked.ok();
  if (!looked) look_again();
  if (looked.code() == errc::would_block) return false;
  if (looked.code() == errc::locked || looked.code() == errc::invalid_argument) writes_ = false;
  looking_.settle(now_ns(), "use the bucket", looked);
  looks_in_trouble_ = may_write() && !is_contested() ? 0 : looks_in_trouble_ + 1;
  if (interval_ms_ == 0) {
    has_waited_ = is_current_;
    if (looked) look_at_ns_ = UINT64_MAX;
    return is_current_;
  }
  // Others rely on the interval that the newest catalog states.
  const std::uint64_t stated_ms = head_.catalog().interval_ms();
  std::uint64_t pause_ns =
      std::min(interval_ms_, stated_ms == 0 ? interval_ms_ : stated_ms) * k_tenure_ms_ns;
  if (looks_in_trouble_ == 1) pause_ns = std::min(pause_ns, backoff::k_pause_ns_min);
  looking_.at_ns = std::min(looking_.at_ns, now_ns() + pause_ns);
  if (looked) look_at_ns_ = begun_ns + pause_ns;
  if (wait_until_ns_ > begun_ns) look_at_ns_ = std::min(look_at_ns_, wait_until_ns_);
  return is_current_;
}

status bucket_tenure::try_to_look(scope at) {
  const std::uint64_t begun_ns = now_ns();
  if (auto opened = node_.bucket.open(); !opened) return opened;
  // Otherwise a missing directory is a missing mount.
  const bool may_create = node_.history([this](const history_table& history) {
    return (history.head().takes_over() && !inherits_takeover_) ||
           (!history.object_after(0) && history.packs_in_trash() == 0);
  });
  if (auto made = may_create ? node_.bucket.objects().create() : status(); !made) return made;
  if (interval_ms_ == 0) return node_.bucket.check_without_catalogs();

  const auto owner = node_.bucket.read_owner();
  if (!owner) {
    if (node_.shows_loss(owner.error(), looking_)) replace_lost_owner();
    return owner.error();
  }
  if (auto listed = list(owner->empty() ? scope::all_objects : at); !listed) return listed;
  if (auto read = read_foreign(); !read) return read;
  // While the catalog was missing, others could not see this cluster.
  const bool may_lag = begun_ns < listed_by_ns_;
  if (!may_lag && !found_.catalogs.contains(name_of(head_.catalog()))) {
    catalog_.clear();
    has_waited_ = false;
  }
  follow_takeover(begun_ns);
  has_tried_takeover_ = takeover_ || (has_tried_takeover_ && owner->empty());

  status owned = owner->empty() ? status() : node_.bucket.judge(*owner);
  has_other_owner_ = !owned;
  if (owned) owned = check_place(owner->empty(), may_lag);
  if (owned && owner->empty()) owned = claim();
  if (!owned && owned.code() != errc::locked) return owned;
  obstacle_ = owned ? "" : owned.error().detail;
  if (auto judged = judge_foreign(); !judged) return judged;
  if (obstacle_.empty() && !catalog_.empty() && begun_ns >= wait_until_ns_ &&
      !std::exchange(has_waited_, true))
    renew_owner();
  return {};
}

// It is written with each upload, so a power cut hits it too. The catalogs must then show that this
// cluster was the last to write. If this fails, the next look tries again.
void bucket_tenure::replace_lost_owner() {
  if (node_.ages.is_trusted() || !list(scope::all_objects) || head_.tenures().empty()) return;
  const auto is_own = [this](const std::string& name) { return found_.own.contains(name); };
  if (head_.tenures().rbegin()->cluster_id() == node_.bucket.cluster_id() && !head_.takes_over() &&
      !is_contested() && std::ranges::any_of(found_.catalogs, is_own))
    static_cast<void>(node_.bucket.write_owner());
}

// would_block: a job has begun or ended meanwhile.
status bucket_tenure::list(scope at) {
  const bool all = at == scope::all_objects;
  const v1::HistoryRow before = node_.history(&history_table::head);
  const auto listed = node_.bucket.objects().list(all ? "" : k_catalog_prefix);
  if (!listed) return listed.error();
  const auto known = node_.history([all](const auto& table) { return known_objects(table, all); });
  if (!have_same_jobs(before, known.head)) return error{errc::would_block, {}};
  bucket_difference now = compare(known, *listed);
  head_ = known.head;
  if (!all) {
    if (now.foreign != found_.foreign || !now.catalogs.contains(name_of(head_.catalog())))
      return list(scope::all_objects);
    found_.catalogs = std::move(now.catalogs);
    found_.own = std::move(now.own);
    found_.damaged_catalogs = std::move(now.damaged_catalogs);
    return {};
  }
  found_ = std::move(now);
  list_all_at_ns_ =
      now_ns() + listed->size() * interval_ms_ * k_tenure_ms_ns / k_objects_per_interval;
  if (const v1::BucketFindings findings = found_.findings();
      !are_equal(findings, head_.findings())) {
    v1::HistoryCommand::Listed& c = *command_.emplace().mutable_listed();
    c.set_last_job(head_.last_job());
    *c.mutable_findings() = findings;
    list_all_at_ns_ = 0;  // the command may fail
  }
  return {};
}

// A damaged one still shows another writer, so it counts as one without content.
status bucket_tenure::read_foreign() {
  std::erase_if(foreign_, [this](const auto& one) {
    return !found_.foreign.contains(one.first) || (takeover_ && is_damaged_catalog(one.second));
  });
  for (const std::string& name : found_.foreign) {
    if (foreign_.contains(name)) continue;
    auto catalog = read_catalog_without_streams(node_.bucket.objects(), name);
    if (!catalog && catalog.code() != errc::corruption) return catalog.error();
    foreign_[name] = catalog ? *catalog : v1::Catalog();
  }
  return {};
}

// --- judging -------------------------------------------------------------------------------------

void bucket_tenure::follow_takeover(std::uint64_t looked_ns) {
  if (!head_.takes_over()) return takeover_.reset();
  // The operator has vouched for the target of another leader.
  if (!takeover_ && inherits_takeover_ && !check_place(false, false))
    return command_.emplace().mutable_takeover_ended()->set_last_job(head_.last_job());
  if (!takeover_) {
    takeover_ = {found_.foreign, looked_ns};
    catalog_.clear();
  }
  // Any new catalog shows a cluster that still runs, even if it is no answer.
  const bool has_failed = !std::ranges::includes(takeover_->displaced, found_.foreign);
  if (has_failed) {
    v1::HistoryCommand::TakeoverEnded& c = *command_.emplace().mutable_takeover_ended();
    c.set_last_job(head_.last_job());
    c.set_foreign(*found_.foreign.rbegin());
  }
  if (!has_failed && !catalog_.empty() && looked_ns >= wait_until_ns_) {
    takeover_->stage = takeover_stage::unanswered;
  } else if (is_at(takeover_stage::unanswered)) {
    takeover_->stage = takeover_stage::announcing;
  }
}

// This node may have a directory of its own, even one from an earlier term. Packs that it uploaded
// there again would turn the real ones into trash. locked: this leader may not write.
status bucket_tenure::check_place(bool lacks_owner, bool may_lag) const {
  const auto is_recent = [this](const auto& name) { return job_of(name) >= head_.catalog().job(); };
  const bool lacks_catalog = std::ranges::none_of(found_.catalogs, is_recent);
  const bool is_suspect = lacks_catalog && ((head_.has_catalog() && !may_lag) ||
                                            (lacks_owner && !found_.has_known_pack));
  if (!is_suspect || has_lost_last_writes(lacks_owner)) return {};
  // An emptied bucket lacks the trash too, but has no older catalog.
  const bool lacks_trash = !found_.catalogs.empty() && !found_.has_known_pack &&
                           node_.history(&history_table::packs_in_trash) > 0;
  if (found_.missing.empty() && !lacks_trash) return {};
  return error{
      errc::locked,
      fmt::format(
          "{} and some packs are missing. Check --history-target. If it is right, "
          "see docs/runbooks/bucket.md, or run 'cairn history takeover' to upload there",
          node_.bucket.objects().describe(lacks_owner ? k_owner_name : name_of(head_.catalog())))};
}

// A power cut takes the newest catalog along with the packs. It is still the right place if this
// node has found there what is missing now. An empty one may be a mount that is away.
bool bucket_tenure::has_lost_last_writes(bool lacks_owner) const {
  if (node_.ages.is_trusted() || found_.missing.empty() || (lacks_owner && !found_.has_known_pack))
    return false;
  const std::uint64_t first = found_.missing.front()->begin();
  return node_.found_catalog >= head_.catalog().job() ||
         (first >= node_.local_from() && first < node_.found_to);
}

// For a bucket without `owner`. locked: this leader may not write yet.
status bucket_tenure::claim() {
  const std::string name = node_.bucket.objects().describe(k_owner_name);
  const bool is_empty = found_.catalogs.empty() && !found_.has_known_pack;
  const bool has_lost = has_tried_takeover_ && is_contested();
  if (!takeover_ && (is_empty || (has_waited_ && (has_lost || !is_contested()))))
    return node_.bucket.write_owner();
  if (!takeover_ && !has_lost) command_.emplace().mutable_takeover();
  return error{errc::locked, name + " is missing"};
}

status bucket_tenure::judge_foreign() {
  CAIRN_CHECK(foreign_.size() == found_.foreign.size(), "a foreign catalog was not read");
  bool lacks_answer = false;
  bool was_first = true;
  std::set<std::string> answered;  // own catalogs
  for (const auto& [name, catalog] : foreign_) {
    if (has_name(head_.catalog().answers(), name)) continue;
    lacks_answer = true;
    // Such a copy knows this leader's catalog, so it would not stop by itself.
    was_first &= has_waited_ || (!catalog_.empty() && has_name(catalog.seen(), catalog_));
    if (takeover_ && takeover_->displaced.contains(name)) continue;
    for (const std::string& other : catalog.answers()) {
      if (found_.own.contains(other)) answered.insert(other);
    }
  }
  must_answer_ = lacks_answer && was_first && answered.empty() && !takeover_;
  if (planted(83)) return {};
  if (lacks_answer && obstacle_.empty()) {
    obstacle_ = about_foreign();
  } else if (lacks_answer) {
    obstacle_ += fmt::format(". {} is a foreign catalog", foreign_.rbegin()->first);
  }
  if (lacks_answer && !must_answer_ && !takeover_) catalog_.clear();  // it is no longer the first
  if (answered.empty()) return {};
  has_waited_ = false;
  for (const std::string& name : found_.own) {
    if (name < *answered.begin()) continue;
    // If this cluster has deleted packs, the other one needs that catalog to rebuild them.
    if (!found_.catalogs.contains(name) || job_of(name) <= head_.settled_job()) continue;
    if (auto removed = node_.bucket.objects().remove(name); !removed) return removed;
  }
  return {};
}

bool bucket_tenure::may_delete() const {
  if (planted(83)) return is_current_;
  return may_write() && !is_contested() && (has_waited_ || is_at(takeover_stage::bucket_full));
}

std::string bucket_tenure::about_foreign() const {
  CAIRN_CHECK(is_contested(), "no catalog is foreign");
  return fmt::format(
      "{} is a foreign catalog: a cluster with another log has written there, such as a copy of "
      "this one, its original, or the one before a recovery. If that cluster is gone for good, run "
      "'cairn history takeover'. That fails while it runs: stop it, or withdraw its bucket key",
      node_.bucket.objects().describe(*found_.foreign.rbegin()));
}

std::string bucket_tenure::trouble() const {
  if (is_current_ && is_contested() && !head_.refusal().empty()) return head_.refusal();
  if (looks_in_trouble_ < 2) return {};  // see watch()
  if (!looking_.trouble.empty()) return looking_.trouble;
  if (is_taking_over() && !found_.missing.empty() && !damaged_one(foreign_).empty()) {
    return fmt::format(
        "the takeover cannot rebuild the missing packs: {} is damaged. Put it back, or delete it",
        node_.bucket.objects().describe(damaged_one(foreign_)));
  }
  const std::string prefix = takeover_ ? "a takeover is running; until it ends, " : "";
  if (!obstacle_.empty()) return prefix + "cannot use the bucket: " + obstacle_;
  return is_contested() ? prefix + "cannot delete in the bucket: " + about_foreign() : "";
}

// --- writing -------------------------------------------------------------------------------------

bool bucket_tenure::needs_catalog() const {
  if (interval_ms_ == 0 || !is_current_) return false;
  if (takeover_) return catalog_.empty();
  return must_answer_ ||
         (may_write() && (catalog_.empty() || head_.catalog().interval_ms() != interval_ms_));
}

std::uint64_t bucket_tenure::catalog_job() const {
  std::uint64_t last = head_.last_job();
  for (const std::string& name : found_.catalogs)
    last = std::max(last, job_of(name).value_or(0));
  return last + 1;
}

void bucket_tenure::address(v1::Catalog& catalog) const {
  catalog.set_interval_ms(interval_ms_);
  for (const std::string& name : found_.catalogs)
    catalog.add_seen(name);
  if (takeover_) return;  // an answer would get no answer
  for (const std::string& name : found_.foreign) {
    if (must_answer_ || has_name(head_.catalog().answers(), name)) catalog.add_answers(name);
  }
}

std::uint64_t bucket_tenure::wait_ns() const {
  std::uint64_t interval_ms = std::max(interval_ms_, head_.longest_interval_ms());
  for (const auto& [name, catalog] : foreign_)
    interval_ms = std::max(interval_ms, catalog.interval_ms());
  return k_intervals_to_wait * std::min(interval_ms, k_interval_ms_max) * k_tenure_ms_ns;
}

void bucket_tenure::wrote(const v1::CatalogRow& catalog) {
  look_at_ns_ = 0;
  listed_by_ns_ = now_ns() + interval_ms_ * k_tenure_ms_ns;
  if (!catalog_.empty() || (takeover_ && !catalog.answers().empty())) return;
  catalog_ = name_of(catalog);
  wait_until_ns_ = now_ns() + wait_ns();
}

void bucket_tenure::catalog_was_refused() {
  if (takeover_ && is_at(takeover_stage::announcing) && now_ns() >= takeover_->begun_ns + wait_ns())
    takeover_->stage = takeover_stage::bucket_full;
}

// If this fails, the next job tries again. It must not stop this one: the bucket may be full, or
// limit the versions of an object.
void bucket_tenure::renew_owner() {
  if (has_waited_ && obstacle_.empty()) static_cast<void>(node_.bucket.write_owner());
}

// --- taking over ---------------------------------------------------------------------------------

bool bucket_tenure::has_taken_over() const {
  return is_current_ && is_at(takeover_stage::unanswered);
}

void bucket_tenure::refuse_takeover(const std::string& why) {
  v1::HistoryCommand::TakeoverEnded& c = *command_.emplace().mutable_takeover_ended();
  c.set_last_job(node_.history(&history_table::head).last_job());
  c.set_foreign(found_.findings().foreign());  // older clients see the failure only by this
  c.set_refusal(why);
}

void bucket_tenure::end_takeover() {
  CAIRN_CHECK(has_taken_over(), "another cluster may still answer");
  if (!found_.missing.empty() && !damaged_one(foreign_).empty()) return;
  if (!look(scope::catalogs) || !has_taken_over()) return;
  is_current_ = looking_.settle(now_ns(), "take the bucket over", node_.bucket.write_owner());
  look_again();
  if (!is_current_) return;
  v1::HistoryCommand::TakeoverEnded& c = *command_.emplace().mutable_takeover_ended();
  c.set_last_job(head_.last_job());
  for (const std::string& name : std::views::take(found_.foreign, k_unknown_names_max))
    c.add_catalogs(name);
}

}  // namespace cairn::actors
