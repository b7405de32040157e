#include "net/loop/event_loop.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>

namespace cairn::net {

namespace {

constexpr std::size_t k_handlers_per_round = 256;  // between two flushes

/// Short enough for the shortest timeout, long enough to cost little.
std::chrono::milliseconds tick_period(const gateway_limits& limits) {
  const auto shortest = std::min({limits.header, limits.body, limits.idle, limits.write,
                                  limits.overflow, limits.linger, limits.backend_grace});
  return std::clamp(shortest / 4, std::chrono::milliseconds(5), std::chrono::milliseconds(250));
}

}  // namespace

event_loop::event_loop(const gateway_config& config, client_usage& usage, backend& node)
    : config_(config),
      usage_(usage),
      // Only this thread touches sockets; other threads only post.
      io_(BOOST_ASIO_CONCURRENCY_HINT_UNSAFE_IO),
      ticker_(io_),
      service_(config, usage, node,
               [this] {
                 // One post covers many completions, so clear the flag before running them.
                 if (woken_.exchange(true, std::memory_order_acq_rel)) return;
                 boost::asio::post(io_, [this] {
                   woken_.store(false, std::memory_order_release);
                   begin_round();
                   service_.poll();
                   // More are waiting. Write these responses first, so that they do not pile up.
                   if (woken_.load(std::memory_order_relaxed)) cut_round();
                 });
               }),
      unsent_(config.limits, config.threads) {}

std::size_t event_loop::add_protocol(const protocol_maker& make) {
  protocols_.push_back(make(*this));
  return protocols_.size() - 1;
}

void event_loop::run() {
  const auto stay = boost::asio::make_work_guard(io_);
  while (!stopped_.load(std::memory_order_acquire))
    run_round();
  each_connection([](client_connection& one) { one.close(); });
  due_.clear();
  handshakes_.clear();
  for (const auto& one : protocols_)
    one->tick();
}

// The loop may have slept for any time, so the first handler of a round reads the clock.
void event_loop::begin_round() {
  if (!std::exchange(round_begun_, true)) service_.now = std::chrono::steady_clock::now();
}

void event_loop::run_round() {
  round_begun_ = round_over_ = false;
  if (io_.run_one() == 0) return;
  begin_round();
  for (std::size_t i = 1; i < k_handlers_per_round && !round_over_ && io_.poll_one() != 0; ++i) {
  }
  // Submit this round's requests in one batch, and write each connection's responses together.
  service_.flush();
  pump_due();
  service_.flush();
  // A handshake costs as much as many requests, so each round runs only one.
  if (!handshakes_.empty()) {
    handshakes_.front()->continue_handshake();
    handshakes_.pop_front();
  }
  if (!due_.empty() || !handshakes_.empty()) boost::asio::post(io_, [] {});
  const auto busy = [](const connection_ptr& one) { return one->delays_stop(); };
  if (when_idle_ && std::ranges::none_of(connections_, busy)) std::exchange(when_idle_, nullptr)();
}

void event_loop::pump_due() {
  // A connection that wakes itself again waits for the next round, so that one fast reader does not
  // delay the others.
  pumping_.swap(due_);
  for (const connection_ptr& one : pumping_) {
    one->is_due_ = false;
    if (one->is_open()) one->pump();
  }
  pumping_.clear();
  for (const auto& one : protocols_)
    one->end_round();
}

void event_loop::adopt(int descriptor, std::size_t protocol_number, arrival how) {
  arriving_.fetch_add(1, std::memory_order_relaxed);
  boost::asio::post(io_, [=, this] {
    arriving_.fetch_sub(1, std::memory_order_relaxed);
    begin_round();
    cut_round();
    // If none is left, the limit is exceeded by this one. client_usage still limits the subjects.
    if (how == arrival::replaces_stranger && !strangers_.empty()) strangers_.front()->close();
    const connection_ptr one = protocol_at(protocol_number).connect(how == arrival::overflow);
    if (config_.keeper && how != arrival::overflow) add_stranger(*one, false);
    one->place_ = connections_.size();
    connections_.push_back(one);
    one->protocol_number_ = protocol_number;
    one->start(descriptor);
    if (std::ranges::count(closed_protocols_, protocol_number) > 0) return one->close();
    if (service_.draining) drain_one(*one);
    if (ticking_) return;
    clients_since_ = service_.now;
    arm_tick();
  });
}

void event_loop::forget(client_connection& closed) {
  const std::size_t place = closed.place_;
  CAIRN_CHECK(place < connections_.size() && connections_[place].get() == &closed,
              "unknown connection {}", place);
  remove_stranger(closed);
  closed.claim_.release();
  closed.leave_client_table();
  connections_.back()->place_ = place;
  connections_[place].swap(connections_.back());
  connections_.pop_back();
  usage_.connections.fetch_sub(1, std::memory_order_relaxed);
}

// Backwards, because the last connection takes the index of one that closes. A visit may also close
// others, by evicting them.
void event_loop::each_connection(void (*visit)(client_connection&)) {
  for (std::size_t i = connections_.size(); i-- > 0;) {
    if (i < connections_.size()) visit(*connections_[i]);
  }
}

void event_loop::add_stranger(client_connection& one, bool first) {
  remove_stranger(one);
  one.stranger_place_ = strangers_.insert(first ? strangers_.begin() : strangers_.end(), &one);
  stranger_count_.store(strangers_.size(), std::memory_order_relaxed);
}

void event_loop::remove_stranger(client_connection& one) {
  if (!one.stranger_place_) return;
  strangers_.erase(*one.stranger_place_);
  one.stranger_place_.reset();
  stranger_count_.store(strangers_.size(), std::memory_order_relaxed);
}

void event_loop::arm_tick() {
  ticking_ = true;
  ticker_.expires_after(tick_period(config_.limits));
  ticker_.async_wait([this](const boost::system::error_code& ec) {
    ticking_ = false;
    if (ec) return;
    service_.now = std::chrono::steady_clock::now();
    each_connection([](client_connection& one) { one.check_deadlines(); });
    for (const auto& one : protocols_)
      one->tick();
    report_clients();
    if (!connections_.empty() || !clients_.empty()) arm_tick();
  });
}

void event_loop::report_clients() {
  const auto period = std::chrono::floor<std::chrono::milliseconds>(service_.now - clients_since_);
  if (period < std::chrono::seconds(1)) return;
  clients_since_ = service_.now;
  reported_clients_.set(clients_.report(period));
}

void event_loop::drain_one(client_connection& one) {
  if (one.is_open()) return one.drain();
  if (one.phase_ == client_connection::phase::handshake) one.close();
}

void event_loop::close_protocol(std::size_t number) {
  boost::asio::post(io_, [this, number] {
    begin_round();
    closed_protocols_.push_back(number);
    for (const connection_ptr& one : std::vector(connections_)) {
      if (one->protocol_number_ == number) one->close();
    }
  });
}

void event_loop::drain(std::function<void()> idle) {
  boost::asio::post(io_, [this, idle = std::move(idle)]() mutable {
    begin_round();
    service_.draining = true;
    when_idle_ = std::move(idle);
    each_connection(drain_one);
  });
}

void event_loop::stop() {
  stopped_.store(true, std::memory_order_release);
  boost::asio::post(io_, [] {});
}

}  // namespace cairn::net
