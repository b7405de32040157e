#include "apps/cairnd/voter_survey.hpp"

#include "net/peer/address_probe.hpp"

#include <boost/asio/executor_work_guard.hpp>

namespace cairn::apps {

std::vector<voter_reply> survey_voters(const std::vector<proto::cluster_member>& voters,
                                       const std::string& cluster_id) {
  constexpr std::chrono::seconds k_survey_patience{2};
  std::vector<voter_reply> replies(voters.size(), voter_reply::none);
  std::size_t pending = voters.size();
  boost::asio::io_context io;
  const auto stay = boost::asio::make_work_guard(io);  // `io` does not know of running lookups
  net::name_lookups lookups(io);
  for (std::size_t i = 0; i < voters.size(); ++i) {
    net::address_probe::settings how;
    // A release before 0.15.0 takes a probe for a dial. It refuses one from another cluster.
    how.self.node_id = how.self.cluster_id = "recovery-preview";
    how.silence = k_survey_patience;
    // The command has no certificates, so with TLS the connection is the only sign of life.
    how.wrap = [&replies, i](net::peer_socket connected) {
      replies[i] = voter_reply::unidentified;
      return net::make_plain_stream(std::move(connected));
    };
    how.is_certified = [](const net::peer_hello&, const net::peer_connection&) { return true; };
    how.done = [&, i](const net::probe_answer& answer) {
      if (const std::optional<net::peer_hello>& hello = answer.hello) {
        // Any node of the old cluster counts, because members may have swapped their addresses.
        replies[i] = hello->cluster_id == cluster_id ? voter_reply::running : voter_reply::stranger;
      }
      if (--pending == 0) io.stop();
    };
    std::make_shared<net::address_probe>(io, std::move(how))->start(lookups, voters[i].peer);
  }
  if (pending > 0) io.run_for(k_survey_patience);
  return replies;
}

}  // namespace cairn::apps
