#include "net/service/cursors.hpp"

#include "net/service/consumer_calls.hpp"
#include "net/service/names.hpp"

namespace cairn::net {
namespace {

/// `is_sent`: by the client. Otherwise it is the cursor's, which a refusal must not reveal.
std::optional<failure> require_prefix(caller& who, std::string_view prefix, bool is_sent) {
  return is_sent ? who.require_all(action::read, prefix)
                 : who.require_stored(action::read, prefix, true, "the streams of this cursor");
}

/// Writes the command if the caller may read both the cursor's prefix and its new one.
void change_cursor(request& from, v1::ConsumerCommand c,
                   std::function<void(const v1::LogCursor&)> done) {
  if (auto wrong = check_stream_name(c.name(), "cursor")) return from.fail(*wrong);
  const auto answer = [done = std::move(done)](const v1::ConsumerAnswer& got, bool) {
    done(got.cursor());
  };
  if (!from.service().config.keeper) return send_command(from, c, answer);
  if (auto refused = from.who.require_some(action::read)) return from.fail(*refused);
  // This lookup must not wait for the restore of any stream: the write is checked by its prefix.
  const auto no_stream =
      std::make_shared<const consumer_page::filter>([](std::string_view, bool) { return false; });
  const log_cursors_query known{.name = c.name(), .page = {.shown = no_stream}, .with_lag = false};
  from.read(known, [&from, c = std::move(c), answer](const outcome<consumers_reply>& got) mutable {
    const auto* const failed = std::get_if<failure>(&got);
    if (failed != nullptr && (failed->code != errc::not_found || !c.cursor().has_change()))
      return from.fail(*failed);
    const v1::LogCursorChange& change = c.cursor().change();
    const std::string prefix =
        failed != nullptr
            ? change.prefix()
            : std::get<consumers_reply>(got).consumers->log_cursors().cursors(0).prefix();
    auto refused = require_prefix(from.who, prefix, failed != nullptr);
    if (!refused && change.has_prefix())
      refused = from.who.require_all(action::read, change.prefix());
    if (refused) return from.fail(*refused);
    // If the cursor is deleted meanwhile, it must not come back for all streams.
    if (c.cursor().has_change() && !change.has_prefix())
      c.mutable_cursor()->mutable_change()->set_prefix(prefix);
    c.mutable_cursor()->set_checked_prefix(prefix);
    send_command(from, c, answer);
  });
}

}  // namespace

void set_log_cursor(request& from, const std::string& name, v1::LogCursorChange change,
                    std::function<void(const v1::LogCursor&)> done) {
  if (!change.has_position()) return from.fail(bad_argument("position: missing field"));
  if (auto wrong = check_selection(change.prefix())) return from.fail(*wrong);
  v1::ConsumerCommand c = proto::command_for({name});
  *c.mutable_cursor()->mutable_change() = std::move(change);
  change_cursor(from, std::move(c), std::move(done));
}

void remove_log_cursor(request& from, const std::string& name, std::function<void()> done) {
  v1::ConsumerCommand c = proto::command_for({name});
  c.mutable_cursor();
  change_cursor(from, std::move(c), [done = std::move(done)](const v1::LogCursor&) { done(); });
}

void describe_log_cursors(request& from, log_cursors_query query, bool linearizable,
                          std::function<void(const v1::LogCursorList&)> done) {
  const bool one = !query.name.empty();
  if (auto wrong = one ? check_stream_name(query.name, "cursor") : std::nullopt)
    return from.fail(*wrong);
  if (auto refused = one ? from.who.require_some(action::read) : std::nullopt)
    return from.fail(*refused);
  query.page.shown = consumers_readable_by(from);
  from.read(std::move(query), linearizable,
            [&from, one, done = std::move(done)](const consumers_reply& reply) {
              const v1::LogCursorList& list = reply.consumers->log_cursors();
              if (auto refused = one ? require_prefix(from.who, list.cursors(0).prefix(), false)
                                     : std::nullopt)
                return from.fail(*refused);
              done(list);
            });
}

void list_stream_cursors(request& from, stream_cursors_query query, bool linearizable,
                         std::function<void(const v1::StreamCursorList&)> done) {
  query.page.shown = consumers_readable_by(from);
  from.read(std::move(query), linearizable, [done = std::move(done)](const consumers_reply& reply) {
    done(reply.consumers->stream_cursors());
  });
}

void start_at_log_cursor(request& from, const std::string& name, read_request& read,
                         bool has_prefix, std::function<void()> done) {
  describe_log_cursors(
      from, {.name = name, .with_lag = false}, read.linearizable,
      [&from, &read, has_prefix, done = std::move(done)](const v1::LogCursorList& found) {
        auto& query = std::get<log_query>(read.what);
        if (!has_prefix) query.prefix = found.cursors(0).prefix();
        if (std::holds_alternative<start_at_cursor>(query.page.start))
          query.page.start = record_offset(found.cursors(0).position());
        if (auto refused = require_prefix(from.who, query.prefix, has_prefix))
          return from.fail(*refused);
        done();
      });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it

}  // namespace cairn::net
