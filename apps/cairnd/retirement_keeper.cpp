#include "apps/cairnd/retirement_keeper.hpp"

#include "storage/base/log_line.hpp"
#include "storage/files/retired_file.hpp"

namespace cairn::apps {

status retirement_keeper::resume() {
  const auto found = storage::read_retired_file(env_, directory_);
  if (!found) return found.error();
  if (const std::optional<retirement_facts>& facts = *found) {
    saved_ = true;
    retirement_.begin(facts->cause, facts->detail);
  }
  return {};
}

void retirement_keeper::save() {
  if (saved_ || !retirement_.is_retired()) return;
  const retirement_facts& facts = retirement_.facts();
  if (facts.cause == retirement_cause::deleted && env_.is_gone()) return;
  const status written = storage::write_retired_file(env_, directory_, facts);
  saved_ = written.ok() || env_.is_gone();
  if (saved_) return;
  log_warning(log_component::node)
      .sparsely()
      .field("code", to_string(written.code()))
      .say(
          "cannot write the file 'retired': {}. The node retries; until it succeeds, do not "
          "restart it. Check the data directory's permissions and free space.",
          written.error().detail);
}

void retirement_keeper::report(metric_families& to) const {
  auto& retired =
      add_family(to, "cairn_node_retired", "1 if the node is retired; it then only serves reads",
                 prometheus::MetricType::Gauge);
  using enum retirement_cause;
  for (const retirement_cause cause : {copy, replaced, removed, deleted, unknown}) {
    add_sample(retired, {{"cause", std::string(to_string(cause))}},
               retirement_.is_retired() && retirement_.facts().cause == cause ? 1 : 0);
  }
  singles{to, {}}.gauge("cairn_data_directory_moved",
                        "1 if --data-dir no longer leads to the directory that the node uses",
                        env_.has_moved() ? 1 : 0);
}

}  // namespace cairn::apps
