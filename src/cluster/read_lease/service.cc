#include "cluster/read_lease/service.h"

#include <chrono>
#include <string>
#include <string_view>
#include <utility>

#include "base/io/scope.h"
#include "base/mutant.h"
#include "cluster/read_lease/registration.h"
#include "cluster/read_lease/stabilizer.h"

namespace hansa::read_lease {
namespace {

constexpr io::Duration max_wait_for_retirement = std::chrono::seconds(1);
constexpr io::Duration peer_request_limit = std::chrono::seconds(1);  // Of the work for one request of a peer.

// Connects the parts with each other, with the catalog and with the peers.
class ConnectedService final : public Service, private catalog::ReadLeases {
 public:
  ConnectedService(Ports ports, Settings settings) : ports_(std::move(ports)), settings_(settings) {}
  ~ConnectedService() override { ports_.catalog.set_read_leases(nullptr); }

  Result<void> attach() {
    HANSA_RETURN_IF_ERROR(tracker_.start());
    ports_.catalog.set_read_leases(this);
    return {};
  }

  void serve(cluster::PeerDispatch& dispatch) override {
    for (const std::string_view verb : {confirm_verb, await_verb, probe_verb}) {
      dispatch.on(std::string(verb), [this](io::NodeId from, io::PeerRequest request) {
        return handle(std::move(from), std::move(request));
      });
    }
  }

  void start() override {
    scope_.spawn("collect confirmations", stabilizer_.run(scope_));
    if (ports_.members != nullptr) scope_.spawn("evict readers", evictor_.run());
    if (registration_.takes_leases()) scope_.spawn("hold a read lease", registration_.run());
  }

  void begin_shutdown() override { registration_.begin_shutdown(); }

  io::Task<void> stop() override {
    co_await scope_.close();
    const auto retired = co_await io::with_deadline(max_wait_for_retirement, registration_.retire());
    if (!retired) ports_.log.info("failed to give up the read lease", {{"error", retired.error().message}});
  }

  Statistics statistics() const override {
    Statistics statistics{.held = registration_.has_lease(),
                          .readers = tracker_.reader_count(),
                          .reads = registration_.leased_reads(),
                          .revocations = evictor_.revocations()};
    stabilizer_.add_statistics(statistics);
    return statistics;
  }

 private:
  io::Task<Result<meta::BarrierResult>> begin_read(std::string_view scope, catalog::ReadDeadline deadline) override {
    return registration_.begin_read(scope, deadline);
  }
  bool is_stable(std::string_view scope, Revision revision) const override {
    return mutant(Mutant::reader_skips_stability) || tracker_.is_stable(scope, revision);
  }
  io::Task<Result<void>> await_stable(std::string_view scope, Revision revision) override {
    return stabilizer_.await_snapshot(scope, revision);
  }
  bool affects_readers(const meta::Commit& commit) const override {
    return !mutant(Mutant::writer_skips_readers) && has_scoped_write(commit);
  }
  io::Task<Result<void>> await_commit(Revision revision) override { return stabilizer_.await_commit(revision); }

  io::Task<Result<io::PeerResponse>> handle(io::NodeId from, io::PeerRequest request) {
    HANSA_CO_TRY(const Revision revision, revision_in(request));
    if (request.verb == confirm_verb) {
      registration_.confirm(revision);
    } else if (request.verb == await_verb) {
      HANSA_CO_RETURN_IF_ERROR(co_await io::with_deadline(peer_request_limit, stabilizer_.coordinate(revision)));
    } else {
      HANSA_CO_RETURN_IF_ERROR(co_await call_peer(ports_, from.value(), confirm_verb, 0, peer_request_limit));
    }
    co_return response_of(ports_.boot);
  }

  const Ports ports_;
  const Settings settings_;
  Tracker tracker_{ports_};
  Registration registration_{ports_, settings_, tracker_};
  Evictor evictor_{ports_, tracker_};
  Stabilizer stabilizer_{ports_, tracker_, evictor_};
  io::TaskScope scope_{ports_.executor};
};

}  // namespace

Result<std::unique_ptr<Service>> Service::open(Ports ports, Settings settings) {
  auto service = std::make_unique<ConnectedService>(std::move(ports), settings);
  HANSA_RETURN_IF_ERROR(service->attach());
  return std::unique_ptr<Service>(std::move(service));
}

}  // namespace hansa::read_lease
