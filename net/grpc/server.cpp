#include "net/grpc/server.hpp"

#include "net/grpc/connection.hpp"
#include "storage/base/log_line.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <google/protobuf/stubs/logging.h>
#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/registry.h>
#include <pthread.h>
#include <thread>
#include <unordered_set>

namespace cairn::net::rpc {

namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

constexpr std::chrono::milliseconds k_tick{250};
constexpr std::chrono::milliseconds k_accept_pause{50};  // after running out of descriptors
constexpr std::size_t k_handlers_per_round = 256;

/// One thread and its connections. Other threads only post to its io_context.
class event_loop {
public:
  event_loop(asio::io_context& io, const server_config& config, backend& node)
      : io_(io),
        ticker_(io),
        context_{config, config.gateway.limits, node},
        calls_(prometheus::BuildCounter()
                   .Name("cairn_grpc_calls_total")
                   .Help("gRPC calls ended, by method and status code")
                   .Register(*config.gateway.registry)),
        open_(prometheus::BuildGauge()
                  .Name("cairn_grpc_connections")
                  .Help("gRPC connections open now")
                  .Register(*config.gateway.registry)
                  .Add({})) {
    context_.port = node.open_port([this] {
      if (!woken_.exchange(true)) asio::post(io_, [] {});
    });
    context_.count_call = [this](const method* called, status_code code) {
      counter(called, code).Increment();
    };
    counter(nullptr, status_code::unimplemented);  // a family without series is not shown
  }

  void run() {
    const auto stay = asio::make_work_guard(io_);
    const auto serves = [](const auto& one) { return one->serves(); };
    while (context_.now < stop_at_ && (!context_.draining || std::ranges::any_of(all_, serves)))
      run_round();
    for (const auto& one : all_)
      one->close();
    pump();
  }

  /// `socket` already counts in client_usage.
  void add(tcp::socket socket) {
    context_.now = std::chrono::steady_clock::now();
    const auto one = std::make_shared<connection>(std::move(socket), context_, due_);
    all_.insert(one);
    open_.Increment();
    one->wake();
    if (context_.draining) one->drain();
    if (all_.size() == 1) tick_later();
  }

  void drain(steady_time stop_at) {
    stop_at_ = stop_at;
    if (std::exchange(context_.draining, true)) return;
    for (const auto& one : all_)
      one->drain();
  }

private:
  void run_round() {
    if (due_.empty() && !woken_) io_.run_one();
    for (std::size_t i = 0; i < k_handlers_per_round && io_.poll_one() != 0; ++i) {
    }
    context_.now = std::chrono::steady_clock::now();
    if (woken_.exchange(false)) context_.port->poll();
    pump();
    context_.port->flush();  // this round's appends go in one batch
  }

  void pump() {
    bool has_shaken = false;
    for (const auto& one : std::exchange(due_, {})) {
      // One handshake in each round, so that a flood of them does not hold up running calls.
      if (one->shakes_hands() && std::exchange(has_shaken, true)) {
        due_.push_back(one);
        continue;
      }
      one->pump();
      if (!one->closed() || all_.erase(one) == 0) continue;
      open_.Decrement();
      --context_.config.gateway.usage->connections;
    }
  }

  void tick_later() {
    ticker_.expires_after(k_tick);
    ticker_.async_wait([this](const boost::system::error_code& cancelled) {
      if (cancelled || all_.empty()) return;
      context_.now = std::chrono::steady_clock::now();
      for (const auto& one : all_)
        one->tick();
      tick_later();
    });
  }

  prometheus::Counter& counter(const method* called, status_code code) {
    auto& known = counters_[{called, code}];
    if (known == nullptr) {
      known = &calls_.Add({{"method", std::string(called ? called->path.substr(1) : "other")},
                           {"code", fmt::to_string(static_cast<unsigned>(code))}});
    }
    return *known;
  }

  asio::io_context& io_;
  asio::steady_timer ticker_;
  std::atomic<bool> woken_ = false;
  call_context context_;
  prometheus::Family<prometheus::Counter>& calls_;
  prometheus::Gauge& open_;
  std::map<std::pair<const method*, status_code>, prometheus::Counter*> counters_;
  std::unordered_set<std::shared_ptr<connection>> all_;
  connection::queue due_;
  steady_time stop_at_ = steady_time::max();
};

class tcp_server final : public server {
public:
  tcp_server() : acceptor_(new_io()), pause_(*ios_.front()) {}
  ~tcp_server() override { stop({}); }

  status open(const std::string& address, std::uint16_t port) {
    boost::system::error_code failed;
    const tcp::endpoint endpoint(asio::ip::make_address(address, failed), port);
    if (!failed) acceptor_.open(endpoint.protocol(), failed);
    if (!failed) acceptor_.set_option(tcp::acceptor::reuse_address(true), failed);
    if (!failed) acceptor_.bind(endpoint, failed);
    if (!failed) acceptor_.listen(tcp::acceptor::max_listen_connections, failed);
    if (!failed) acceptor_.non_blocking(true, failed);
    if (!failed) port_ = acceptor_.local_endpoint(failed).port();
    if (!failed) return {};
    return error{errc::unavailable,
                 fmt::format("cannot listen on {} port {}: {}", address, port, failed.message())};
  }

  std::uint16_t port() const override { return port_; }

  void serve(server_config config, backend& node) override {
    config_ = std::move(config);
    for (std::uint32_t i = 0; i < config_.gateway.threads; ++i)
      loops_.push_back(std::make_unique<event_loop>(i == 0 ? *ios_[0] : new_io(), config_, node));
    accept_later();
    for (const auto& loop : loops_) {
      threads_.emplace_back([home = loop.get()] { home->run(); });
      const std::string name = fmt::format("cairn-grpc-{}", threads_.size());
      pthread_setname_np(threads_.back().native_handle(), name.c_str());
    }
  }

  void drain() override { drain_until(steady_time::max()); }

  void stop(steady_time deadline) override {
    drain_until(deadline - k_tick);  // a loop may notice it one tick late
    threads_.clear();
  }

private:
  asio::io_context& new_io() { return *ios_.emplace_back(std::make_unique<asio::io_context>(1)); }

  void drain_until(steady_time deadline) {
    for (std::size_t i = 0; i < threads_.size(); ++i) {
      asio::post(*ios_[i], [this, i, deadline] {
        boost::system::error_code ignored;
        if (i == 0) acceptor_.close(ignored);
        loops_[i]->drain(deadline);
      });
    }
  }

  void accept_later() {
    acceptor_.async_wait(tcp::acceptor::wait_read, [this](const boost::system::error_code& closed) {
      if (!closed) accept();
    });
  }

  void accept() {
    const std::size_t turn = turn_++ % loops_.size();
    boost::system::error_code failed;
    tcp::socket socket(*ios_[turn]);
    acceptor_.accept(socket, failed);
    if (failed) {
      if (failed == asio::error::no_descriptors) {
        log_warning(log_component::gateway)
            .sparsely()
            .say("cannot accept gRPC connections: {}", failed.message());
      }
      pause_.expires_after(k_accept_pause);
      return pause_.async_wait([this](const boost::system::error_code&) { accept_later(); });
    }
    accept_later();
    auto& connections = config_.gateway.usage->connections;
    if (const auto most = config_.gateway.limits.max_connections; connections++ >= most) {
      --connections;
      log_warning(log_component::gateway)
          .sparsely()
          .say("closing new gRPC connections: {} clients are connected (--max-connections)", most);
      return;
    }
    asio::post(*ios_[turn], [this, turn, socket = std::move(socket)]() mutable {
      loops_[turn]->add(std::move(socket));
    });
  }

  // Protobuf would write to standard error for each invalid string that a client sends.
  google::protobuf::LogSilencer silence_;
  server_config config_;
  std::vector<std::unique_ptr<asio::io_context>> ios_;
  tcp::acceptor acceptor_;  // on the first loop
  asio::steady_timer pause_;
  std::vector<std::unique_ptr<event_loop>> loops_;
  std::vector<std::jthread> threads_;
  std::size_t turn_ = 0;
  std::uint16_t port_ = 0;
};

}  // namespace

result<std::unique_ptr<server>> listen(const std::string& address, std::uint16_t port) {
  auto made = std::make_unique<tcp_server>();
  if (auto opened = made->open(address, port); !opened) return opened.error();
  return std::unique_ptr<server>(std::move(made));
}

}  // namespace cairn::net::rpc
