// MemberCertificate renews the certificate of a member with a managed etcd, unless the member's clock is wrong (P10).
//
// A clock that is wrong by months makes every certificate look invalid, so the member gets no heartbeats from which
// ClusterClock could take the cluster's time. It therefore asks the other voters' nodes with a peer verb of its own:
//
//   clock.read    {} -> {ms}
//
// These calls do not verify the peer's certificate. The cluster secret authenticates the answer.
//
// Thread safety: call the methods on one event loop at a time. The environment must outlive this object.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "cluster/managed_etcd/voter_survey.h"
#include "host/bootstrap/member_bootstrap.h"
#include "net/peer/http_peers.h"
#include "net/pki/authority.h"

namespace hansa::bootstrap {

// Registers the handler of the verb.
void serve_clock(peer::HttpPeers& peers, io::Clock& clock);

class MemberCertificate {
 public:
  using Members = std::function<std::vector<managed_etcd::KnownMember>()>;  // May block.
  // `peers` are the options of this member's peer network, with TLS. Blocks.
  static Result<std::unique_ptr<MemberCertificate>> open(ClusterEnvironment environment, std::string root,
                                                         pki::CertificateSubject subject, peer::PeerOptions peers,
                                                         Members members);

  // Renews the certificate if it does not cover the subject's hosts, or if the renewal is due and most of the voters
  // that answer do not contradict that. Returns whether it did.
  io::Task<Result<bool>> renew_if_needed();
  // Returns explain_clock() if the certificate is invalid by this machine's clock and needs no renewal by that of the
  // other voters. Otherwise returns empty text.
  io::Task<Result<std::string>> wrong_clock();
  // Returns sentences that name a clock which is too far off for the certificates, or empty text.
  io::Task<std::string> explain_clock();

 private:
  struct PeerClock {
    std::string name;
    std::optional<io::Duration> ahead;  // Of this machine's clock. Absent if the peer did not answer.
  };
  MemberCertificate(ClusterEnvironment environment, std::string root, pki::CertificateSubject subject, Members members)
      : env_(environment), root_(std::move(root)), subject_(std::move(subject)), members_(std::move(members)) {}
  io::Task<std::vector<PeerClock>> read_clocks();
  io::Task<void> read_clock(managed_etcd::KnownMember member, PeerClock* result);
  io::Task<bool> is_contradicted(pki::CertificateInfo info);
  Result<void> renew(const pki::CertificateInfo& before);

  const ClusterEnvironment env_;
  const std::string root_;
  const pki::CertificateSubject subject_;
  const Members members_;
  std::unique_ptr<peer::HttpPeers> unverified_;
};

// Returns a factory of channels that read their certificate files again once `generation` has changed. A node that is
// still starting cannot be given new endpoints. `generation` must outlive the channels.
meta::etcd::ChannelFactory renewing_channels(meta::etcd::ChannelFactory channels,
                                             const std::atomic<std::uint64_t>& generation);

}  // namespace hansa::bootstrap
