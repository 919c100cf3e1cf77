#include "host/bootstrap/obstacle_finder.h"

#include "base/io/every.h"
#include "host/bootstrap/cluster_settings.h"
#include "host/bootstrap/metadata_restore.h"
#include "host/node/identity.h"

namespace hansa::bootstrap {
namespace {

constexpr io::Duration obstacle_check_interval = std::chrono::seconds(2);
constexpr io::Duration leader_check_deadline = std::chrono::seconds(1);

constexpr const char* moved_voters_advice =
    "If most voters have new addresses, they cannot find each other. Give them the old addresses that this node's log "
    "names, and move one at a time. Or stop all members and run `hansa cluster recover CONFIG` on each voter, which "
    "changes nothing and says how to go on without a loss";

}  // namespace

ObstacleFinder::ObstacleFinder(Ports ports, const std::string& node)
    : ports_(std::move(ports)), settings_(etcd_settings(ports_.config, node)) {}

Result<std::unique_ptr<ObstacleFinder>> ObstacleFinder::open(Ports ports, const std::string& cluster,
                                                             peer::PeerOptions peers) {
  std::unique_ptr<ObstacleFinder> made(new ObstacleFinder(std::move(ports), peers.self.value()));
  ObstacleFinder* const self = made.get();
  const ClusterEnvironment& env = self->ports_.environment;
  const std::string& root = self->ports_.config.storage.root;
  if (const auto replica = open_stopped_view(env.disk, env.clock, env.log, root)) {
    if (const auto view = replica->read()) {
      auto known = managed_etcd::read_known_members(**view, self->ports_.etcd.known_urls());
      if (known) self->members_at_start_ = *std::move(known);
    }
  }
  const auto members = [self] { return self->known_members(); };
  const auto call = [self](managed_etcd::KnownMember to, io::PeerRequest request) {
    return self->peers_->call_at(std::move(to.address), io::NodeId(to.id), std::move(request));
  };
  self->survey_ = std::make_unique<managed_etcd::VoterSurvey>(
      managed_etcd::VoterSurvey::Ports{
          .disk = env.disk,
          .clock = env.clock,
          .log = env.log,
          .call = call,
          .members = members,
          .identity = [self] { return self->read_local_identity(); },
          .has_leader = [self] { return self->has_leader(managed_etcd::client_url(self->settings_)); }},
      self->settings_, cluster);
  pki::CertificateSubject subject{.node = self->settings_.name, .hosts = hosts_of(self->ports_.config)};
  HANSA_TRY(self->certificate_, MemberCertificate::open(env, root, std::move(subject), std::move(peers), members));
  return made;
}

void ObstacleFinder::serve(peer::HttpPeers& peers) {
  peers_ = &peers;
  peers.serve_always(managed_etcd::voter_survey_verb,
                     std::bind_front(&managed_etcd::VoterSurvey::answer, survey_.get()));
  serve_clock(peers, ports_.environment.clock);
}

std::vector<managed_etcd::KnownMember> ObstacleFinder::known_members() const {
  node::Node* const node = ports_.node;
  if (node == nullptr) return members_at_start_;
  const auto members = node->catalog().read(managed_etcd::read_known_members, ports_.etcd.known_urls());
  return members.value_or(std::vector<managed_etcd::KnownMember>());
}

Result<managed_etcd::LocalIdentity> ObstacleFinder::read_local_identity() const {
  const std::string& root = ports_.config.storage.root;
  HANSA_TRY(const auto own, node::read_identity(ports_.environment.disk, root));
  if (!own) return make_error(ErrorCode::not_found, Subject::file, root + "/disk.json is missing");
  return managed_etcd::LocalIdentity{
      .node = own->node, .disk = own->disk, .boot = own->boot, .next = own->next, .at = own->at, .marks = own->marks};
}

// An etcd that has started without a quorum answers no client.
io::Task<bool> ObstacleFinder::has_leader(std::string url) {
  const auto endpoints = ports_.etcd.endpoints();
  if (endpoints.empty()) co_return false;
  meta::etcd::ChannelSettings settings = endpoints.front();
  settings.endpoint = std::move(url);
  const auto channel = ports_.channels(settings);
  if (!channel) co_return false;
  co_return (co_await (*channel)->check_leader(leader_check_deadline)).has_value();
}

node::VoterSummary ObstacleFinder::voter_summary() const {
  node::VoterSummary summary;
  summary.shown = ports_.etcd.describe_voters();
  if (summary.shown.members) {
    summary.degraded = ports_.etcd.degraded();
    summary.needed = ports_.etcd.needed();
  }
  if (std::string found = obstacle(); !found.empty()) summary.degraded.push_back(std::move(found));
  return summary;
}

node::OwnVoter ObstacleFinder::own_voter() const {
  managed_etcd::VoterDuty duty = ports_.etcd.duty();
  return {.wait = std::move(duty.wait), .error = std::move(duty.error), .down = duty.down};
}

std::string ObstacleFinder::obstacle() const {
  const MutexLock guard(mutex_);
  return obstacle_;
}

void ObstacleFinder::report(std::string text) {
  if (text == obstacle()) return;
  if (!text.empty()) ports_.environment.log.error("failed to join the other members; retrying", {{"advice", text}});
  if (ports_.node == nullptr) ports_.while_starting(text);
  const MutexLock guard(mutex_);
  obstacle_ = std::move(text);
}

io::Task<Result<void>> ObstacleFinder::await_right_clock() {
  while (true) {
    HANSA_CO_TRY(const std::string problem, co_await certificate_->wrong_clock());
    report(problem);
    if (problem.empty()) co_return {};
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(obstacle_check_interval));
  }
}

io::Task<std::string> ObstacleFinder::find(bool may_have_moved) {
  if (node::Node* const node = ports_.node) {
    const auto reaches_etcd = [node] { return node->status().metadata.value_or(meta::StoreHealth()).reachable; };
    if (co_await io::blocking(io::Pool::programs, reaches_etcd)) {
      if (node->ready()) co_return std::string();
      // A wrong clock may fail only the calls of other members.
      co_return co_await certificate_->explain_clock();
    }
  }
  if (co_await has_leader(managed_etcd::client_url(settings_))) co_return std::string();
  // A wrong clock also fails the calls of the survey, so that running voters would appear to be down.
  std::string found = co_await certificate_->explain_clock();
  if (!found.empty()) co_return found;
  found = co_await survey_->explain();
  if (found.empty() && may_have_moved) found = moved_voters_advice;
  if (found.empty()) co_return found;
  for (const std::string& url : ports_.etcd.known_urls()) {
    if (url == managed_etcd::client_url(settings_)) continue;
    if (co_await has_leader(url)) co_return std::string();
  }
  co_return found;
}

io::Task<void> ObstacleFinder::run(bool may_have_moved) {
  return io::every(obstacle_check_interval, [this, may_have_moved]() -> io::Task<void> {
    std::string found = co_await find(may_have_moved);
    if (!(co_await io::current_context()).cancelled()) report(std::move(found));
  });
}

}  // namespace hansa::bootstrap
