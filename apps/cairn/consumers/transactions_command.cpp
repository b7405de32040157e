// `cairn transactions`: lists Kafka's open transactions, and aborts one.
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/screen.hpp"
#include "net/explain/human.hpp"

#include <fmt/format.h>

namespace cairn::cli {
namespace {

struct transactions_options {
  std::string id;
  std::optional<std::uint64_t> position;
};

std::string transactions_text(const json_answer& page) {
  const boost::json::object& answer = page.fields;
  const auto listed = objects_in(answer, "transactions");
  if (listed.empty()) return "No transaction is open.\n";
  console::table rows({{"ID"}, {"POSITION"}, {"AGE"}, {"TIMEOUT"}, {"STREAMS"}});
  for (const auto& one : listed) {
    const auto number = [&](const char* name) { return net::number_of(one, name).value_or(0); };
    std::string streams = std::to_string(number("stream_count"));
    if (const auto named = objects_in(one, "streams"); !named.empty())
      streams += fmt::format(" ({}{})", text_in(named[0], "stream"), streams == "1" ? "" : ", ...");
    rows.add({text_in(one, "id"), std::to_string(number("position")),
              console::duration_text(number("age_ms")),
              console::duration_text(number("timeout_ms")), streams});
  }
  if (!answer.contains("next")) return rows.text({});
  return fmt::format("{}These are the oldest of {}.\n", rows.text({}),
                     net::number_of(answer, "open").value_or(0));
}

status abort_transaction(const transactions_options& options, command_session& session) {
  if (auto connected = session.connect(); !connected) return connected;
  const char* const question =
      "This DISCARDS the records of the transaction, and fences its producer.\nA program that "
      "commits after a restart, such as Flink, loses them.";
  if (auto agreed = session.confirm(question); !agreed) return agreed;
  const auto answer = session.client().change(
      "POST", fmt::format("/v1/transactions/{}/abort", net::url_escaped(options.id)),
      options.position ? fmt::format(R"({{"position":{}}})", *options.position) : "{}");
  if (!answer) return answer.error();
  session.tell(fmt::format("Aborted the transaction of {}.\n", options.id));
  return {};
}

}  // namespace

void add_transactions_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<transactions_options>();
  auto* list = app.add_subcommand("transactions", "List Kafka's open transactions, or abort one");
  add_output_option(*list, session, "table");
  list->footer(
      "Readers of a stream wait at its first open record. The oldest transaction comes first.\n\n"
      "Examples:\n  cairn transactions\n  cairn transactions abort billing-1\n");
  const auto show = [&session] {
    return session.show(session.api().first_transactions(), transactions_text);
  };
  add_list_word(*list, session.callback(show));
  auto* end = list->add_subcommand("abort", "Discard an open transaction, and fence its producer");
  end->add_option("ID", options->id, "The transactional id, as listed")->required();
  end->add_option("--position", options->position, "Only the transaction listed with this position")
      ->transform(whole_number(0));
  end->add_flag("--yes,-y", session.options.yes, "Do not ask first");
  end->footer("Example:\n  cairn transactions abort billing-1 --position 5120\n");
  end->callback(session.callback(abort_transaction, options));
}

}  // namespace cairn::cli
