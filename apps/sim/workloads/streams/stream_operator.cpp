#include "apps/sim/workloads/streams/stream_operator.hpp"

#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/model/names.hpp"
#include "proto/backup_page.hpp"

namespace cairn::sim {

void stream_operator::draw(swarm& s, dice& d) {
  s.set(opt::manage_ms, d.one_in(3) ? 0 : 1 + d.between(200, 3000) / s[opt::streams]);
  s.set(opt::whole_streams, 0);
  s.set(opt::id_gaps, d.sometimes(4, 1, 1));
}

void stream_operator::manage() {
  namespace op = proto::op;
  const std::uint64_t number = random_.below(options_[opt::streams]);
  if (number < options_[opt::whole_streams]) return;
  const bool lasts = number < options_[opt::lasting_streams];
  const std::string name = stream_name(number);
  const model::stream* const known = model_.find(name);
  const std::uint64_t choice = random_.below(5);
  std::uint64_t offset = known == nullptr ? 0 : known->records.size() + 1;
  offset -= random_.below(std::min<std::uint64_t>(offset, 20) + 1);
  if (has(opt::id_gaps) && number == 0 && choice == 3) {
    const std::string page =
        proto::encode_page({.step = proto::restore_step::cluster, .last_stream_id = 1});
    return send({.what = op::restore{as_byte_span(page), 1}});
  }
  settings_change settings;
  const auto set = [&settings](std::uint64_t stream_settings::*which, std::uint64_t value) {
    settings.at(number_of_setting(which)) = value;
  };
  if (choice < 2) {
    if (has_true_time(options_) && random_.coin())
      set(&stream_settings::retention_ms, 1000 * random_.below(5));
    if (random_.coin()) set(&stream_settings::retention_records, 5 * random_.below(5));
    if (!lasts && random_.one_in(3)) set(&stream_settings::expire_ms, 500 * random_.below(5));
  }
  const proto::operation trim = op::trim{offset};
  const std::array<proto::operation, 5> choices{op::create{settings}, op::configure{settings}, trim,
                                                op::set_cursor{"c", offset},
                                                lasts ? trim : op::remove{}};
  proto::command c{.stream = name, .what = choices.at(choice), .subject = offset % 3};
  if (model_.has_condition_rules() && known != nullptr && !c.is<op::set_cursor>()) {
    if (random_.one_in(4)) c.only_if.stream_id = model_.ids().at(name) - random_.below(2);
    if (random_.one_in(4)) c.expected = record_offset(known->records.size());
  }
  send(c);
}

}  // namespace cairn::sim
