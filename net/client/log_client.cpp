#include "net/client/log_client.hpp"

#include "net/client/answers.hpp"
#include "net/client/calls.hpp"
#include "net/client/record_json.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::size_t k_numbered_streams_max = 10'000;
constexpr std::chrono::seconds k_event_silence{15};  // nodes send a comment this often
constexpr std::string_view k_linearizable = "&consistency=linearizable";

node_choice reader_of(const cluster_link& link) {
  return link.options().spread_reads ? node_choice::follower : node_choice::named;
}

boost::json::object settings_object(const setting_values& settings) {
  boost::json::object object;
  for (const auto& [name, value] : settings) {
    auto& member = object[name];
    if (value) member = *value;
    if (value && name == "compact") member = *value != 0;
  }
  return object;
}

std::optional<stream_summary> summary_of(const boost::json::object& stream) {
  const auto lowest = number_of(stream, "lowest_offset");
  const auto next = number_of(stream, "next_offset");
  if (!lowest || !next) return std::nullopt;
  setting_values settings;
  if (const auto* told = stream.if_contains("settings"); told != nullptr && told->is_object()) {
    for (const auto& setting : told->get_object()) {
      settings[setting.key()] = number_of(told->get_object(), setting.key());
      if (const bool* const on = setting.value().if_bool()) settings[setting.key()] = *on ? 1U : 0U;
    }
  }
  return stream_summary{text_of(stream, "stream"),
                        *lowest,
                        *next,
                        number_of(stream, "bytes").value_or(0),
                        text_of(stream, "created"),
                        text_of(stream, "last_append"),
                        std::move(settings),
                        boost::json::serialize(stream),
                        number_of(stream, "stream_id").value_or(0),
                        number_of(stream, "stable_offset").value_or(*next),
                        number_of(stream, "compacted_offset").value_or(0),
                        number_of(stream, "purged_offset").value_or(0)};
}

std::string cursor_path(std::string_view stream, std::string_view name) {
  return fmt::format("{}/cursors/{}", stream_path(stream), url_escaped(name));
}

std::string records_from(std::string_view path, const read_from& from) {
  if (from.offset) return fmt::format("{}/records?from={}", path, *from.offset);
  if (from.last) return fmt::format("{}/records?last={}", path, *from.last);
  if (from.time) return fmt::format("{}/records?from_time={}", path, url_escaped(*from.time));
  return fmt::format("{}/records?from={}", path, from.latest ? "latest" : "earliest");
}

std::string where_parameters(const std::vector<std::string>& conditions) {
  std::string parameters;
  bool has_new_signs = false;  // an older node would take them for part of a name
  for (const std::string& condition : conditions) {
    parameters += "&where=" + url_escaped(condition);
    const std::string field = condition.substr(0, condition.find('='));
    has_new_signs = has_new_signs || field.ends_with('*') || field.find("[]") != std::string::npos;
  }
  return has_new_signs ? parameters + "&where_syntax=2" : parameters;
}

result<stream_summary> describe_at(cluster_link& link, std::string target) {
  const auto answer = ask(link, reader_of(link), std::move(target));
  if (!answer) return answer.error();
  auto summary = summary_of(answer_object(answer->body));
  if (!summary) return invalid_answer(link, *answer);
  return *std::move(summary);
}

/// Turns "latest" into an offset. Asking for "latest" again after a failure would skip records.
result<read_from> pinned(cluster_link& link, std::string_view stream, const read_from& from,
                         bool linearizable) {
  if (from.last) return link.fail({}, {errc::invalid_argument, "`last` is only for read_log()"});
  if (!from.latest || from.offset || from.time) return from;
  const auto now =
      describe_at(link, stream_path(stream) + (linearizable ? "?consistency=linearizable" : ""));
  if (!now) return now.error();
  return read_from{.offset = now->stable_offset,
                   .stream_id = from.stream_id != 0 ? from.stream_id : now->stream_id};
}

/// What run_read() changes between attempts.
struct read_mode {
  bool linearizable = false;
  bool for_old_node = false;  ///< during an upgrade: it knows no `stream_id` and no first event id

  [[nodiscard]] std::string parameters(std::uint64_t stream_id) const {
    return (stream_id == 0 || for_old_node ? "" : fmt::format("&stream_id={}", stream_id))
        .append(linearizable ? k_linearizable : "");
  }
};

result<http_answer> run_read(cluster_link& link, cluster_call& call, read_mode& mode) {
  call.reads = true;
  for (;;) {
    auto answer = link.run(call);
    if (answer && answer->no_leader && !call.finished && call.request.silence.count() > 0 &&
        link.learn())
      link.find_node_with_leader();
    if (answer) return answer;
    // A follower may lack an offset that the caller has seen elsewhere. This makes it wait.
    if (answer.code() == errc::offset_not_written && !std::exchange(mode.linearizable, true))
      continue;
    const auto& refused = link.failure().refused;
    const bool too_new = refused && refused->status == 400 &&
                         (refused->detail.find("'stream_id'") != std::string::npos ||
                          refused->detail.find("Last-Event-ID") != std::string::npos);
    if (!too_new || std::exchange(mode.for_old_node, true)) return answer;
  }
}

result<receipt> run_append(cluster_link& link, cluster_call& call) {
  const auto answer = link.run(call);
  if (!answer) return answer.error();
  const auto told = answer_object(answer->body);
  if (!told.contains("appends")) return take_receipt(link, *answer, told);
  std::optional<receipt> all;
  for (const auto& part : array_of(told, "appends")) {
    if (!part.is_object()) return invalid_answer(link, *answer, true);
    const auto one = take_receipt(link, *answer, part.get_object());
    if (!one) return one.error();
    if (all) all->count += one->count;
    if (!all) all = *one;
  }
  if (!all) return invalid_answer(link, *answer, true);
  return *all;
}

}  // namespace

result<std::unique_ptr<log_client>> log_client::open(client_options options) {
  const auto servers = parse_servers(options.servers, options.credentials.imply_tls());
  if (!servers) return servers.error();
  auto access = client_access::load(options.credentials, *servers);
  if (!access) return access.error();
  return std::unique_ptr<log_client>(new log_client(
      std::make_unique<cluster_link>(std::move(options), *servers, *std::move(access))));
}

log_client::log_client(std::unique_ptr<cluster_link> link)
    : link_(std::move(link)), producer_id_(random_identity()) {}
log_client::~log_client() = default;

result<receipt> log_client::append(const append_call& call) {
  return append(call, false, false);
}

result<receipt> log_client::append(const append_call& call, bool is_sent, bool was_in_doubt) {
  for (const auto text :
       {call.content_type, call.idempotency_key, call.producer.value_or(producer_place{}).id}) {
    if (text.find_first_of("\r\n") == std::string_view::npos) continue;
    return link_->fail({}, {errc::invalid_argument, fmt::format("line break in '{}'", text)});
  }
  if (call.content_type.empty())
    return link_->fail({}, {errc::invalid_argument, "missing content type"});
  cluster_call request;
  const auto run_as = [&](const std::optional<producer_place>& place) {
    request = call_to_append(call, place);
    request.is_sent = is_sent;
    request.was_in_doubt = was_in_doubt;
    return run_append(*link_, request);
  };
  if (call.producer || !call.idempotency_key.empty()) return run_as(call.producer);
  auto next = next_places_.find(call.stream);
  const bool continues = next != next_places_.end();
  if (!continues) {
    if (next_places_.size() >= k_numbered_streams_max) next_places_.clear();
    next = next_places_.emplace(call.stream, producer_place{producer_id_, next_epoch_++, 0}).first;
  }
  auto stored = run_as(next->second);
  if (stored) {
    ++next->second.seq;
    stored->replayed = false;
    return stored;
  }
  // The next append starts a new epoch, so that this one can never be stored after it.
  next_places_.erase(next);
  // The cluster forgets idle producers. Starting again is safe if no attempt may be stored.
  const bool forgotten = continues && stored.code() == errc::sequence_gap && !request.was_in_doubt;
  return forgotten ? append(call) : stored;
}

result<std::vector<receipt>> log_client::append_many(const std::vector<append_part>& parts,
                                                     std::string_view idempotency_key,
                                                     bool retry_conflicts) {
  const auto appends = appends_array(*link_, parts);
  if (!appends) return appends.error();
  return append_many_json(R"({"appends":)" + *appends + '}', idempotency_key, retry_conflicts);
}

result<std::vector<receipt>> log_client::append_many_json(std::string_view body,
                                                          std::string_view idempotency_key,
                                                          bool retry_conflicts) {
  return post_appends(*link_, "/v1/append", body, idempotency_key, retry_conflicts);
}

// As JSON, because NDJSON cannot say how far the node has searched.
result<log_summary> log_client::read_log(std::string_view prefix, const read_call& call,
                                         const record_handler& handler) {
  if (call.from.latest && call.wait.count() > 0) {  // fix the position first, as pinned() does
    read_call fixed = call;
    fixed.wait = {};
    auto now = read_log(prefix, fixed, handler);
    if (!now || now->count > 0) return now;
    fixed.from = {now->next_position};
    fixed.wait = call.wait;
    return read_log(prefix, fixed, handler);
  }
  read_mode mode{call.linearizable};
  cluster_call page{.request = {.silence = call.wait}, .to = reader_of(*link_)};
  page.prepare = [&] {
    page.request.target = fmt::format("{}&prefix={}&limit={}&max_bytes={}&wait_ms={}{}",
                                      records_from("/v1/log", call.from), url_escaped(prefix),
                                      call.limit, call.max_bytes, call.wait.count(),
                                      mode.parameters(0) + where_parameters(call.where));
  };
  const auto answer = run_read(*link_, page, mode);
  if (!answer) return answer.error();
  log_summary summary;
  stored_record record;
  status parsed;
  const auto take = [&](std::string_view object) {
    parsed = parse_record_object(object, record);
    ++summary.count;
    summary.next_position = record.position + 1;
    return parsed && handler(record);
  };
  if (!parse_log_page(answer->body, take, summary.next_position, summary.end_position,
                      &summary.expired_before, &summary.warning) ||
      !parsed) {
    return invalid_answer(*link_, *answer);
  }
  summary.fields_found = answer->fields_found;
  summary.warning = clean_text(summary.warning, 2048);
  const std::uint64_t from = call.from.offset.value_or(0);
  if (summary.expired_before != 0 && warned_ != std::pair(summary.expired_before, from)) {
    link_->warn(fmt::format(
        "the log has expired before position {}, and this reader was at {}: it misses what the "
        "cluster's retention has removed in between",
        summary.expired_before, from));
  }
  warned_ = {summary.expired_before, summary.next_position};
  return summary;
}

result<std::uint64_t> log_client::read_last(std::string_view prefix, const record_handler& handler,
                                            bool linearizable) {
  stored_record record;
  status parsed;
  const auto take = [&](std::string_view object) {
    parsed = parse_record_object(object, record);
    return parsed && handler(record);
  };
  const read_call usual;
  for (std::string after;;) {
    read_mode mode{linearizable && after.empty()};
    cluster_call page{.request = {}, .to = reader_of(*link_)};
    page.request.target =
        fmt::format("/v1/log/last?prefix={}&after={}&limit={}&max_bytes={}{}", url_escaped(prefix),
                    url_escaped(after), usual.limit, usual.max_bytes, mode.parameters(0));
    const auto answer = run_read(*link_, page, mode);
    if (!answer) return answer.error();
    std::uint64_t position = 0;
    if (!parse_last_page(answer->body, take, position, after) || !parsed)
      return invalid_answer(*link_, *answer);
    if (after.empty()) return position;
  }
}

result<read_summary> log_client::read(const read_call& call, const record_handler& handler) {
  const auto from = pinned(*link_, call.stream, call.from, call.linearizable);
  if (!from) return from.error();
  read_summary got{0, std::nullopt, *from};
  std::chrono::milliseconds wait = call.wait;
  const auto waits_until = std::chrono::steady_clock::now() + wait;
  stored_record record;
  status parsed;
  read_mode mode{call.linearizable};
  cluster_call page{
      .request = {.fields = {{"Accept", "application/x-ndjson"}}, .silence = call.wait},
      .to = reader_of(*link_)};
  page.prepare = [&] {
    page.request.target = fmt::format(
        "{}&limit={}&max_bytes={}&wait_ms={}{}", records_from(stream_path(call.stream), got.next),
        call.limit - got.count, call.max_bytes, got.count == 0 ? wait.count() : 0,
        mode.parameters(got.next.stream_id) + where_parameters(call.where));
  };
  page.request.on_head = [&](const http_answer& head) {
    got.end_offset = head.next_offset;
    got.fields_found = got.fields_found || head.fields_found;
    if (got.warning.empty()) got.warning = clean_text(head.warning, 2048);
    if (got.fields_found) got.warning.clear();
    if (head.stream_id != 0) got.next.stream_id = head.stream_id;  // a break changes it
  };
  page.request.on_line = [&](std::string_view line) {
    if (line.empty()) return true;
    parsed = parse_record_object(line, record);
    got.next = {.offset = record.offset + 1, .stream_id = got.next.stream_id};
    const bool more = parsed && handler(record);
    page.finished = ++got.count == call.limit || !more;
    page.progressed = true;
    return more;
  };
  // Callers take an empty page for the end, so this reads on through a long gap.
  for (;;) {
    const auto answer = run_read(*link_, page, mode);
    if (!parsed) return link_->fail({client_phase::garbled}, parsed.error());
    if (!answer) return answer.error();
    if (page.finished || !answer->resume_offset) return got;
    const bool passed_gap =
        answer->resume_offset > got.next.offset && answer->resume_offset < got.end_offset;
    // A start time holds until a record has reached it.
    if (passed_gap || !got.next.time)
      got.next = {.offset = answer->resume_offset, .stream_id = got.next.stream_id};
    if (got.count > 0 || !passed_gap || call.reports_progress) return got;
    const auto left = waits_until - std::chrono::steady_clock::now();
    wait =
        std::max(std::chrono::ceil<std::chrono::milliseconds>(left), std::chrono::milliseconds(0));
  }
}

status log_client::follow(std::string_view stream, read_from from, const record_handler& handler,
                          const std::vector<std::string>& where) {
  if (const auto known = learn_servers(); !known) return known.error();
  const auto start = pinned(*link_, stream, from, false);
  if (!start) return start.error();
  from = *start;
  stored_record record;
  status parsed;
  // Event ids name the stream. One without data names the start, or what a filter has passed.
  std::string announced_id;
  std::string resume_id;
  bool delivered = false;
  bool has_warned = false;
  read_mode mode;
  cluster_call events{
      .request = {.silence = k_event_silence}, .to = reader_of(*link_), .endless = true};
  events.prepare = [&] {
    announced_id = resume_id;
    events.request.target = records_from(stream_path(stream), from) +
                            mode.parameters(from.stream_id) + where_parameters(where);
    events.request.fields = {{"Accept", "text/event-stream"}};
    if (!resume_id.empty() && (delivered || !mode.for_old_node))
      events.request.fields.emplace_back("Last-Event-ID", resume_id);
  };
  events.request.on_line = [&](std::string_view line) {
    // The next request either resumes or is refused with the reason.
    if (line == "event: error") return false;
    if (line.starts_with(':')) events.progressed = true;
    if (line == ": no leader") return !link_->find_node_with_leader();
    if (line.starts_with(": warning: ") && !std::exchange(has_warned, true))
      link_->warn(clean_text(line.substr(11), 2048));
    if (line.starts_with("id: ")) announced_id = line.substr(4);
    if (line.empty()) resume_id = announced_id;
    if (!line.starts_with("data: ")) return true;
    parsed = parse_record_object(line.substr(6), record);
    from = {record.offset + 1};
    resume_id = announced_id;
    delivered = events.progressed = true;
    events.finished = !parsed || !handler(record);
    return !events.finished;
  };
  const auto answer = run_read(*link_, events, mode);
  if (!parsed) return link_->fail({client_phase::garbled}, parsed.error());
  return without_answer(answer);
}

result<stream_summary> log_client::describe(std::string_view stream) {
  return describe_at(*link_, stream_path(stream));
}

result<listed_streams> log_client::list(const list_call& call) {
  std::string target = "/v1/streams";
  char separator = '?';
  const auto add = [&](std::string_view name, const std::string& value) {
    if (!value.empty())
      target += fmt::format("{}{}={}", std::exchange(separator, '&'), name, url_escaped(value));
  };
  add("prefix", call.prefix);
  add("after", call.after);
  add("delimiter", call.delimiter);
  if (call.limit) add("limit", std::to_string(*call.limit));
  const auto answer = ask(*link_, reader_of(*link_), std::move(target));
  if (!answer) return answer.error();
  const auto document = answer_object(answer->body);
  if (!document.contains("streams")) return invalid_answer(*link_, *answer);
  listed_streams page{{}, {}, text_of(document, "next")};
  for (const auto& stream : array_of(document, "streams")) {
    auto summary = stream.is_object() ? summary_of(stream.get_object()) : std::nullopt;
    if (!summary) return invalid_answer(*link_, *answer);
    page.streams.push_back(*std::move(summary));
  }
  for (const auto& group : array_of(document, "groups")) {
    if (group.is_string()) page.groups.emplace_back(group.get_string().c_str());
  }
  return page;
}

result<bool> log_client::create(std::string_view stream, const setting_values& settings) {
  const auto answer = tell_leader(*link_, "PUT", stream_path(stream), settings_object(settings));
  if (!answer) return answer.error();
  return answer->status == 201;
}

status log_client::configure(std::string_view stream, const setting_values& settings) {
  return without_answer(
      tell_leader(*link_, "PATCH", stream_path(stream), settings_object(settings)));
}

status log_client::set_defaults(std::string_view prefix, const setting_values& settings) {
  const boost::json::object body{{"prefix", prefix}, {"settings", settings_object(settings)}};
  return without_answer(tell_leader(*link_, "PUT", "/v1/defaults", body));
}

status log_client::trim(std::string_view stream, std::uint64_t before_offset,
                        const stream_condition& only_if) {
  const boost::json::object body{{"before_offset", before_offset}};
  return without_answer(tell_leader(*link_, "POST", stream_path(stream) + "/trim", body, only_if));
}

status log_client::remove(std::string_view stream, const stream_condition& only_if) {
  return without_answer(tell_leader(*link_, "DELETE", stream_path(stream), nullptr, only_if));
}

result<std::map<std::string, std::uint64_t>> log_client::cursors(std::string_view stream) {
  const auto answer = ask(*link_, node_choice::leader, stream_path(stream) + "/cursors");
  if (!answer) return answer.error();
  const auto document = answer_object(answer->body);
  if (!document.contains("cursors")) return invalid_answer(*link_, *answer);
  std::map<std::string, std::uint64_t> all;
  for (const auto& one : array_of(document, "cursors")) {
    const auto offset = one.is_object() ? number_of(one.get_object(), "offset") : std::nullopt;
    if (!offset) return invalid_answer(*link_, *answer);
    all.emplace(text_of(one.get_object(), "name"), *offset);
  }
  return all;
}

result<std::uint64_t> log_client::cursor(std::string_view stream, std::string_view name) {
  const auto place = cursor_place(stream, name);
  if (!place) return place.error();
  return place->offset.value_or(0);
}

result<read_from> log_client::cursor_place(std::string_view stream, std::string_view name) {
  const auto answer = ask(*link_, node_choice::leader, cursor_path(stream, name));
  if (!answer) return answer.error();
  const auto offset = number_of(answer_object(answer->body), "offset");
  if (!offset) return invalid_answer(*link_, *answer);
  return read_from{.offset = offset, .stream_id = answer->stream_id};
}

status log_client::set_cursor(std::string_view stream, std::string_view name, std::uint64_t offset,
                              std::optional<std::uint64_t> expected) {
  boost::json::object body{{"offset", offset}};
  if (expected) body["expected"] = *expected;
  const auto answer = tell_leader(*link_, "PUT", cursor_path(stream, name), body);
  if (answer) return {};
  const auto facts = failure();
  if (facts.outcome_unknown && facts.refused && facts.refused->status == 412) {
    // The condition may have failed because an earlier attempt succeeded.
    if (const auto now = cursor(stream, name); now && *now == offset) return {};
  }
  return link_->fail(facts, answer.error());
}

status log_client::remove_cursor(std::string_view stream, std::string_view name) {
  return without_answer(tell_leader(*link_, "DELETE", cursor_path(stream, name)));
}

result<std::string> log_client::get(std::string target) {
  return change("GET", std::move(target), {});
}

result<std::string> log_client::log_totals() {
  auto body = get("/v1/log?segments=false");
  return body.code() == errc::invalid_argument ? get("/v1/log") : body;
}

result<std::string> log_client::change(std::string_view method, std::string target,
                                       std::string_view body) {
  cluster_call call{.request = {method,
                                std::move(target),
                                {{"Accept", "application/json, text/plain;q=0.5"}},  // /metrics
                                body.empty() ? "" : "application/json",
                                body},
                    .repeatable = method == "GET"};
  auto answer = link_->run(call);
  if (!answer) return answer.error();
  return std::move(answer->body);
}

result<std::size_t> log_client::learn_servers() {
  return link_->learn();
}

const client_failure& log_client::failure() const {
  return link_->failure();
}

const std::string& log_client::cluster_id() const {
  return link_->cluster_id();
}

const std::string& log_client::latest_server() const {
  return link_->latest_server();
}

}  // namespace cairn::net
