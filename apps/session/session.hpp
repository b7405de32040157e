#pragma once
// What a command gets for its run: the connection, the output format, confirmations and the exit
// code. A command takes the session, and returns a status:
//
//   status delete_note(const note_options& options, command_session& session) {
//     if (options.name.empty()) return session.usage("NAME is empty");
//     if (auto agreed = session.confirm("This deletes the note."); !agreed) return agreed;
//     const auto answer = session.api().send("DELETE", note_path(options.name));
//     if (!answer) return answer.error();
//     session.tell(*answer, "The note was deleted.\n");
//     return {};
//   }

#include "apps/session/cluster_api.hpp"
#include "apps/session/context.hpp"

namespace cairn::cli {

enum class read_mode : std::uint8_t {
  local,          ///< what the node knows
  linearizable,   ///< fails without a leader
  leader_if_any,  ///< linearizable; without a leader it is local, and prints a warning
};

/// A second client, for calls that need other retries than the command's own.
enum class side_client : std::uint8_t {
  single_attempt,
  ignores_retry_flag,
  ignores_signals,  ///< to save progress after Ctrl-C; stays in the cluster of client()
};

/// Every call blocks. Not thread-safe.
class command_session {
public:
  using opened_client = result<std::unique_ptr<net::log_client>>;

  /// The parser sets them before the command runs.
  global_options options;

  /// A callback for the parser. It runs `command`, and passes any error to report().
  [[nodiscard]] std::function<void()> callback(std::function<status()> command);
  /// The same for `command(*flags, session, more...)`.
  template <class Command, class Flags, class... More>
  [[nodiscard]] std::function<void()> callback(Command command, std::shared_ptr<Flags> flags,
                                               More... more) {
    return callback([=, this] { return command(*flags, *this, more...); });
  }

  /// Replaces client() with a new one, and sends nothing yet. An invalid address or unusable
  /// credentials fail here, and are reported as wrong usage.
  status connect() { return connect(client_options_of(options)); }
  status connect(net::client_options changed);
  void disconnect() { client_.reset(); }
  /// @pre connect() or a call through api() has succeeded
  [[nodiscard]] net::log_client& client();
  /// Calls through client(), and connects first if there is none. It refers to the session.
  [[nodiscard]] cluster_api api(read_mode mode = read_mode::local);
  /// The HTTP status of the latest call that failed. 0: no node answered it.
  [[nodiscard]] unsigned refusal() const;
  opened_client open(side_client kind);
  /// A client for only the member at `address` (HOST:PORT), in the cluster of client(). No retries.
  opened_client open_member(const std::string& address, std::chrono::milliseconds timeout);
  /// A client for only the server at `url`, whatever its cluster. No retries.
  opened_client open_server(const std::string& url, std::chrono::milliseconds timeout) const;

  /// Prints a result to stdout, in the format that the user chose.
  void print(std::string_view json, std::string_view text) const;
  /// Prints the node's own JSON or `as_text(*answer)`, or passes on the error.
  template <class Answer, class Format>
  status show(const result<Answer>& answer, const Format& as_text) const {
    if (!answer) return answer.error();
    print(answer->json, options.json ? std::string() : as_text(*answer));
    return {};
  }
  /// Says on stdout what a change has done. --quiet suppresses the text, but not the JSON.
  void tell(std::string_view json, std::string_view text) const;
  void tell(std::string_view text) const;

  /// False with --yes, in a pipe and in a background job.
  [[nodiscard]] bool would_ask() const;
  /// Asks if would_ask(). Fails unless the user agrees, and then says that nothing was changed.
  status confirm(const std::string& question);

  // These print a failure and set the exit code. The command must then return the result, but may
  // print advice first. Only the first failure counts, so none is printed twice.

  /// For a failed call. The exit code depends on how far the request got: a lost answer to a write
  /// gives exit_unknown, a refusal exit_failed. `of` is the client that failed, if not client().
  error report(const error& why, const net::log_client* of = nullptr);
  error fail(std::string sentence, int code = exit_failed);
  error usage(std::string sentence) { return fail(std::move(sentence), exit_usage); }
  /// Prints nothing, for a command whose output shows the reason. exit_ok is a success.
  status end_with(int code);
  [[nodiscard]] int code() const { return code_; }

private:
  std::unique_ptr<net::log_client> client_;
  std::string servers_;  // of client_
  bool cannot_connect_ = false;
  int code_ = exit_ok;
};

}  // namespace cairn::cli
