#include "host/bootstrap/member_certificate.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "base/size_text.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"

namespace hansa::bootstrap {
namespace {

constexpr char clock_verb[] = "clock.read";
constexpr io::Duration clock_read_deadline = std::chrono::seconds(3);

struct StoredCertificate {
  pki::CertificateInfo info;
  bool covers_hosts = false;
};

io::Task<Result<StoredCertificate>> read_stored_certificate(io::Disk& disk, std::string root,
                                                            std::vector<std::string> hosts) {
  co_return co_await io::blocking(io::Pool::auth, [&]() -> Result<StoredCertificate> {
    HANSA_TRY(const auto pem, pki::read_file(disk, pki::cluster_paths(root).certificate));
    StoredCertificate stored;
    HANSA_TRY(stored.info, pki::inspect_certificate(pem));
    HANSA_TRY(stored.covers_hosts, pki::is_valid_for_hosts(pem, hosts));
    return stored;
  });
}

class RenewingChannel final : public meta::etcd::Channel {
 public:
  RenewingChannel(meta::etcd::ChannelFactory channels, meta::etcd::ChannelSettings settings,
                  const std::atomic<std::uint64_t>& generation)
      : channels_(std::move(channels)), settings_(std::move(settings)), generation_(generation) {}

  Result<void> open() {
    const MutexLock guard(mutex_);
    const std::uint64_t generation = generation_;
    if (!opened_.empty() && opened_generation_ == generation) return {};
    HANSA_TRY(auto channel, channels_(settings_));
    opened_.push_back(std::move(channel));
    opened_generation_ = generation;
    return {};
  }

  io::Task<Result<meta::etcd::RangeReply>> range(meta::etcd::RangeRequest request, io::Duration deadline) override {
    return current().range(std::move(request), deadline);
  }
  io::Task<Result<meta::etcd::TxnReply>> txn(meta::etcd::TxnRequest request, io::Duration deadline) override {
    return current().txn(std::move(request), deadline);
  }
  io::Task<Result<std::unique_ptr<meta::etcd::Watch>>> watch(std::string key, std::string end,
                                                             meta::Revision from) override {
    return current().watch(std::move(key), std::move(end), from);
  }
  io::Task<Result<meta::LeaseId>> lease_grant(meta::LeaseId id, io::Duration ttl, io::Duration deadline) override {
    return current().lease_grant(id, ttl, deadline);
  }
  io::Task<Result<io::Duration>> lease_keep_alive(meta::LeaseId lease, io::Duration deadline) override {
    return current().lease_keep_alive(lease, deadline);
  }
  io::Task<Result<void>> lease_revoke(meta::LeaseId lease, io::Duration deadline) override {
    return current().lease_revoke(lease, deadline);
  }
  io::Task<Result<meta::etcd::StatusReply>> status(io::Duration deadline) override {
    return current().status(deadline);
  }
  io::Task<Result<void>> check_leader(io::Duration deadline) override { return current().check_leader(deadline); }

 private:
  Channel& current() {
    static_cast<void>(open().has_value());  // After a failure, the next call tries again.
    const MutexLock guard(mutex_);
    return *opened_.back();
  }

  const meta::etcd::ChannelFactory channels_;
  const meta::etcd::ChannelSettings settings_;
  const std::atomic<std::uint64_t>& generation_;
  Mutex mutex_;
  // A channel must outlive its calls. A started node replaces this object after each renewal.
  std::vector<std::shared_ptr<Channel>> opened_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t opened_generation_ HANSA_GUARDED_BY(mutex_) = 0;
};

}  // namespace

void serve_clock(peer::HttpPeers& peers, io::Clock& clock) {
  const auto tell = [](io::WallTime now) -> io::Task<Result<io::PeerResponse>> {
    co_return io::PeerResponse{.result = format_json(Json::object({{"ms", io::unix_ms(now)}})), .body = nullptr};
  };
  peers.serve_always(clock_verb, [tell, &clock](io::NodeId, io::PeerRequest) { return tell(clock.wall()); });
}

Result<std::unique_ptr<MemberCertificate>> MemberCertificate::open(ClusterEnvironment environment, std::string root,
                                                                   pki::CertificateSubject subject,
                                                                   peer::PeerOptions peers, Members members) {
  std::unique_ptr<MemberCertificate> made(
      new MemberCertificate(environment, std::move(root), std::move(subject), std::move(members)));
  peers.tls->trust = http::ClientTls::Trust::any;
  const auto no_address = [](io::NodeId) { return std::optional<std::string>(); };
  HANSA_TRY(made->unverified_,
            peer::HttpPeers::make(environment.loops, environment.random, std::move(peers), no_address));
  return made;
}

io::Task<Result<bool>> MemberCertificate::renew_if_needed() {
  HANSA_CO_TRY(const auto stored, co_await read_stored_certificate(env_.disk, root_, subject_.hosts));
  if (stored.covers_hosts) {
    if (!pki::renewal_due(stored.info, env_.clock.wall())) co_return false;
    if (co_await is_contradicted(stored.info)) co_return false;
    if ((co_await io::current_context()).cancelled()) co_return false;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::auth, [&] { return renew(stored.info); }));
  co_return true;
}

Result<void> MemberCertificate::renew(const pki::CertificateInfo& before) {
  const auto paths = pki::cluster_paths(root_);
  pki::CertificateAuthority authority;
  HANSA_TRY(authority.certificate, pki::read_file(env_.disk, paths.ca));
  HANSA_TRY(authority.key, pki::read_file(env_.disk, paths.ca_key));
  HANSA_TRY(const auto key, pki::read_file(env_.disk, paths.key));
  HANSA_TRY(const auto public_key, pki::public_key_of(key));
  HANSA_TRY(const auto fresh, pki::issue_certificate(authority, subject_, public_key, env_.clock.wall(), &before));
  HANSA_RETURN_IF_ERROR(pki::replace_file(env_.disk, paths.certificate, fresh, io::OpenMode::create));
  env_.log.info("renewed this member's certificate", {});
  return unverified_->reload_tls();
}

io::Task<Result<std::string>> MemberCertificate::wrong_clock() {
  HANSA_CO_TRY(const auto stored, co_await read_stored_certificate(env_.disk, root_, subject_.hosts));
  const io::WallTime now = env_.clock.wall();
  if (now >= stored.info.from && now < stored.info.until) co_return std::string();
  if (!co_await is_contradicted(stored.info)) co_return std::string();
  co_return co_await explain_clock();
}

io::Task<bool> MemberCertificate::is_contradicted(pki::CertificateInfo info) {
  const auto clocks = co_await read_clocks();
  const auto is_not_due = [&](const PeerClock& peer) {
    return !pki::renewal_due(info, env_.system_time() + *peer.ahead);
  };
  co_return 2 * std::ranges::count_if(clocks, is_not_due) > std::ssize(clocks);
}

io::Task<std::string> MemberCertificate::explain_clock() {
  const auto clocks = co_await read_clocks();
  const auto differs = [](const PeerClock& peer) { return std::chrono::abs(*peer.ahead) > pki::clock_skew; };
  const auto peer = std::ranges::find_if(clocks, differs);
  if (peer == clocks.end()) co_return std::string();
  const auto days = std::chrono::round<std::chrono::days>(std::chrono::abs(*peer->ahead)).count();
  co_return fmt::format(
      "This machine's clock is {} {} the clock of {}, so the cluster's certificates may appear invalid. Correct the "
      "wrong clock, for example with NTP; this member then continues by itself",
      format_count(static_cast<std::uint64_t>(days), "day", "days"),
      *peer->ahead > io::Duration() ? "behind" : "ahead of", peer->name);
}

// Returns the clocks of the other voters that answer.
io::Task<std::vector<MemberCertificate::PeerClock>> MemberCertificate::read_clocks() {
  auto voters = co_await io::blocking(io::Pool::programs, [this] { return members_(); });
  std::erase_if(voters, [this](const auto& member) { return !member.is_voter || member.id == subject_.node; });
  std::vector<PeerClock> clocks(voters.size());
  io::TaskScope scope((co_await io::current_context()).executor());
  for (std::size_t i = 0; i < voters.size(); ++i) scope.spawn("read a clock", read_clock(voters[i], &clocks[i]));
  co_await scope.join();
  std::erase_if(clocks, [](const PeerClock& peer) { return !peer.ahead; });
  co_return clocks;
}

io::Task<void> MemberCertificate::read_clock(managed_etcd::KnownMember member, PeerClock* result) {
  io::PeerRequest request{.verb = clock_verb, .arguments = "{}", .body = nullptr};
  auto call = unverified_->call_at(member.address, io::NodeId(member.id), std::move(request));
  const auto answer = co_await io::with_deadline(clock_read_deadline, std::move(call));
  if (!answer) co_return;
  const std::chrono::milliseconds time(json_number(parse_json(answer->result), "ms"));
  *result = {.name = std::move(member.name), .ahead = io::WallTime(time) - env_.system_time()};
}

meta::etcd::ChannelFactory renewing_channels(meta::etcd::ChannelFactory channels,
                                             const std::atomic<std::uint64_t>& generation) {
  return [channels = std::move(channels),
          &generation](const meta::etcd::ChannelSettings& settings) -> Result<std::shared_ptr<meta::etcd::Channel>> {
    auto channel = std::make_shared<RenewingChannel>(channels, settings, generation);
    HANSA_RETURN_IF_ERROR(channel->open());
    return std::shared_ptr<meta::etcd::Channel>(std::move(channel));
  };
}

}  // namespace hansa::bootstrap
