// The NATS text protocol. Publishes name a reply inbox, where JetStream sends its acknowledgement.
// Each reading connection has its own pull consumer.

#include "bench/compare/wire.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <fmt/format.h>
#include <unistd.h>
#include <utility>

namespace cairn::bench {

namespace {

/// One message of the protocol: `words` of the control line, and the payload of MSG and HMSG.
struct nats_message {
  std::array<std::string_view, 6> words;
  std::size_t word_count = 0;
  std::string_view payload;  ///< after the headers
  std::string_view headers;
  std::size_t whole_bytes = 0;  ///< 0: incomplete
};

std::size_t number(std::string_view text) {
  std::size_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

nats_message parse(std::string_view in) {
  nats_message message;
  const auto end = in.find("\r\n");
  if (end == std::string_view::npos) return message;
  const auto line = in.substr(0, end);
  for (std::size_t at = 0; at < line.size() && message.word_count < message.words.size();) {
    const auto blank = line.find(' ', at);
    const auto word = line.substr(at, blank == std::string_view::npos ? blank : blank - at);
    if (!word.empty()) message.words[message.word_count++] = word;
    at = blank == std::string_view::npos ? line.size() : blank + 1;
  }
  const bool with_headers = message.words[0] == "HMSG";
  if (message.words[0] != "MSG" && !with_headers) {
    message.whole_bytes = end + 2;
    return message;
  }
  const auto total = number(message.words[message.word_count - 1]);
  if (in.size() < end + 2 + total + 2) return message;
  const auto head = with_headers ? number(message.words[message.word_count - 2]) : 0;
  message.headers = in.substr(end + 2, head);
  message.payload = in.substr(end + 2 + head, total - head);
  message.whole_bytes = end + 2 + total + 2;
  return message;
}

class nats_wire : public wire {
public:
  explicit nats_wire(std::uint32_t index) : inbox_(fmt::format("_INBOX.{}.{}", getpid(), index)) {}

  void greet(std::string& out) override {
    fmt::format_to(
        std::back_inserter(out),
        "CONNECT {{\"verbose\":false,\"pedantic\":false,\"headers\":true,\"no_responders\":true,"
        "\"lang\":\"c++\",\"version\":\"1\",\"protocol\":1}}\r\nSUB {} 1\r\n{}PING\r\n",
        inbox_, opening());
  }
  [[nodiscard]] bool ready() const override { return ready_; }

  result<heard> hear(std::string_view in, std::string& out) override {
    heard all;
    for (;;) {
      const auto message = parse(in.substr(all.used_bytes));
      if (message.whole_bytes == 0) return all;
      all.used_bytes += message.whole_bytes;
      const auto verb = message.words[0];
      if (verb == "MSG" || verb == "HMSG") {
        take(message, all);
      } else if (verb == "PING") {
        out += "PONG\r\n";
      } else if (verb == "PONG") {
        ready_ = ready_ || !waits_for_opening();
      } else if (verb == "-ERR") {
        return error{errc::unavailable, fmt::format("NATS: {}", in.substr(0, 200))};
      }
    }
  }

protected:
  /// Commands to send in addition to CONNECT and SUB.
  virtual std::string opening() { return {}; }
  [[nodiscard]] virtual bool waits_for_opening() const { return false; }
  virtual void take(const nats_message& message, heard& all) = 0;

  [[nodiscard]] const std::string& inbox() const { return inbox_; }
  void set_ready() { ready_ = true; }

  static void refuse(std::string_view text, heard& all) {
    ++all.answers;
    ++all.refusals;
    all.refusal = text;
  }

private:
  std::string inbox_;
  bool ready_ = false;
};

class nats_append : public nats_wire {
public:
  nats_append(const work_plan& plan, std::uint32_t index)
      : nats_wire(index), subjects_(plan.streams) {
    const auto record = record_of(plan.record_bytes);
    head_ = fmt::format("PUB {}.{}", plan.name, subjects_ > 0 ? "" : "records");
    rest_ = fmt::format(" {} {}\r\n{}\r\n", inbox(), record.size(), record);
  }
  void ask(std::string& out) override {
    out += head_;
    if (subjects_ > 0) out += std::to_string(asked_++ % subjects_);
    out += rest_;
  }

protected:
  void take(const nats_message& message, heard& all) override {
    if (!message.headers.empty()) return refuse(message.headers, all);  // 503: no responders
    if (message.payload.find("\"error\"") != std::string_view::npos) {
      return refuse(message.payload, all);
    }
    ++all.answers;
    ++all.records;
  }

private:
  std::uint64_t subjects_;
  std::uint64_t asked_ = 0;
  std::string head_;
  std::string rest_;
};

/// Direct gets: of one record by its sequence number, or of a subject's records in one batch.
class nats_lookup : public nats_wire {
public:
  nats_lookup(const work_plan& plan, std::uint32_t index)
      : nats_wire(index), plan_(plan), picker_(plan) {}

  void ask(std::string& out) override {
    const auto body = plan_.streams == 0
                          ? fmt::format(R"({{"seq":{}}})", picker_.next() + 1)
                          : fmt::format(R"({{"seq":1,"next_by_subj":"{}.{}","batch":{}}})",
                                        plan_.name, picker_.next(), plan_.records_a_request);
    fmt::format_to(std::back_inserter(out), "PUB $JS.API.DIRECT.GET.{} {} {}\r\n{}\r\n", plan_.name,
                   inbox(), body.size(), body);
  }

protected:
  void take(const nats_message& message, heard& all) override {
    if (!message.payload.empty()) {
      ++received_;
      if (plan_.streams > 0) return;
    } else if (!message.headers.starts_with("NATS/1.0 204")) {  // 204 ends a batch
      received_ = 0;
      return refuse(message.headers, all);
    }
    ++all.answers;
    all.records += std::exchange(received_, 0U);
  }

private:
  work_plan plan_;
  lookup_picker picker_;
  std::uint64_t received_ = 0;  // they count only with the whole answer
};

/// A consumer in memory, without acknowledgements; a request asks for one page.
class nats_read : public nats_wire {
public:
  nats_read(const work_plan& plan, std::uint32_t index, std::uint32_t count)
      : nats_wire(index),
        plan_(plan),
        consumer_(fmt::format("load-{}-{}", getpid(), index)),
        share_(share_of(plan, index, count)) {}

  void ask(std::string& out) override {
    page_left_ = std::min<std::uint64_t>(plan_.records_a_request, share_.end - share_.from);
    const auto body = fmt::format(R"({{"batch":{},"expires":5000000000}})", page_left_);
    fmt::format_to(std::back_inserter(out), "PUB $JS.API.CONSUMER.MSG.NEXT.{}.{} {} {}\r\n{}\r\n",
                   plan_.name, consumer_, inbox(), body.size(), body);
  }
  [[nodiscard]] bool finished() const override { return share_.from >= share_.end; }

protected:
  std::string opening() override {
    const auto body = fmt::format(
        R"({{"stream_name":"{}","config":{{"name":"{}","deliver_policy":"by_start_sequence","opt_start_seq":{},)"
        R"("ack_policy":"none","mem_storage":true,"num_replicas":1,"inactive_threshold":60000000000}}}})",
        plan_.name, consumer_, share_.from + 1);
    return fmt::format("PUB $JS.API.CONSUMER.CREATE.{}.{} {} {}\r\n{}\r\n", plan_.name, consumer_,
                       inbox(), body.size(), body);
  }
  [[nodiscard]] bool waits_for_opening() const override { return true; }

  void take(const nats_message& message, heard& all) override {
    if (!ready()) {
      if (message.payload.find("\"error\"") != std::string_view::npos)
        return refuse(message.payload, all);
      return set_ready();
    }
    if (message.payload.empty() && !message.headers.empty()) {
      // 404 means that there are no more records. Any other status ends only this page: 503 comes
      // from a new consumer without a leader, 408 from a page that timed out.
      if (message.headers.find(" 404") != std::string_view::npos) share_.from = share_.end;
      ++all.answers;
      return;
    }
    ++all.records;
    ++share_.from;
    if (--page_left_ == 0) ++all.answers;
  }

private:
  work_plan plan_;
  std::string consumer_;
  read_share share_;
  std::uint64_t page_left_ = 0;
};

/// Fetches from the durable consumer `name` of the stream `load`. Acknowledges each record as it
/// arrives, and waits for all confirmations before the next fetch.
class nats_work : public nats_wire {
public:
  nats_work(const work_plan& plan, std::uint32_t index)
      : nats_wire(index), batch_(plan.records_a_request) {
    const auto body = fmt::format(R"({{"batch":{},"expires":1000000000}})", batch_);
    fetch_ = fmt::format("PUB $JS.API.CONSUMER.MSG.NEXT.load.{} {} {}\r\n{}\r\n", plan.name,
                         inbox(), body.size(), body);
  }

  void ask(std::string& out) override {
    out += fetch_;
    expected_ = batch_;
  }
  result<heard> hear(std::string_view in, std::string& out) override {
    auto all = nats_wire::hear(in, out);
    out += std::exchange(acks_, {});
    return all;
  }

protected:
  void take(const nats_message& message, heard& all) override {
    if (message.word_count > 3 && message.words[3].starts_with("$JS.ACK.")) {
      fmt::format_to(std::back_inserter(acks_), "PUB {} {} 4\r\n+ACK\r\n", message.words[3],
                     inbox());
      --expected_;
      ++unconfirmed_;
    } else if (!message.headers.empty()) {  // a status: the fetch has ended early
      expected_ = 0;
    } else {
      --unconfirmed_;
      ++all.records;
    }
    if (expected_ == 0 && unconfirmed_ == 0) ++all.answers;
  }

private:
  const std::uint32_t batch_;
  std::string fetch_;
  std::string acks_;
  std::uint32_t expected_ = 0;
  std::uint32_t unconfirmed_ = 0;
};

}  // namespace

std::unique_ptr<wire> make_nats_wire(const work_plan& plan, std::uint32_t index,
                                     std::uint32_t count) {
  if (plan.work == work_kind::read) return std::make_unique<nats_read>(plan, index, count);
  if (plan.work == work_kind::work) return std::make_unique<nats_work>(plan, index);
  if (plan.work == work_kind::lookup) return std::make_unique<nats_lookup>(plan, index);
  return std::make_unique<nats_append>(plan, index);
}

}  // namespace cairn::bench
