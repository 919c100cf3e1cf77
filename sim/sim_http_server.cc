#include "sim/sim_http_server.h"

#include "base/io/wait.h"

namespace hansa::sim {
namespace {

// As in net/http/server/loop_state.cc and host/bootstrap/http_url_prober.cc.
constexpr io::Duration backlog_interval = std::chrono::milliseconds(250);
constexpr int reports_of_a_peak = 8;
constexpr io::Duration url_probe_step_timeout = std::chrono::seconds(2);

}  // namespace

io::Task<void> SimHttpServer::report_traffic() {
  std::uint64_t peak = 0;
  int age = 0;
  while (co_await io::sleep_for(backlog_interval)) {
    traffic_.add_sent(link_.sent() - sent_);
    sent_ = link_.sent();
    io::Backlog backlog = link_.backlog();
    if (backlog.held_by_network >= peak || ++age > reports_of_a_peak) {
      peak = backlog.held_by_network;
      age = 0;
    }
    backlog.held_by_network = peak;
    traffic_.report_backlog(this, backlog);
  }
}

io::Task<Result<cluster::ProbeAnswer>> SimHttpServer::probe(std::string url, cluster::ProbeConnection connection) {
  constexpr int ok = 200;
  constexpr int service_unavailable = 503;
  const auto before = find_(url);
  if (!before) co_return make_error(ErrorCode::unavailable, "no member listens at " + url);
  const int round_trips = connection == cluster::ProbeConnection::fresh ? 2 : 1;
  for (int i = 0; i < round_trips; ++i) {
    HANSA_CO_RETURN_IF_ERROR(co_await io::with_deadline(url_probe_step_timeout, peer_.round_trip(before->id)));
  }
  const auto after = find_(url);
  co_return cluster::ProbeAnswer{.status = after && after->ready ? ok : service_unavailable,
                                 .node = before->id.value()};
}

}  // namespace hansa::sim
