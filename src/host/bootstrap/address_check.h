// AddressCheck refuses a start with duplicate or unreachable addresses, before the node writes anything to etcd (ADR
// 17). No live member may have this node's client URL or peer address. If the node is new or an address has changed,
// the other members must also reach it at its peer address and, with a managed etcd, at both etcd ports.
//
// Every node serves two peer verbs for this, from the moment that its peer listener is open:
//
//   address.echo    {} -> {}
//                   A response proves that the address leads to the called node.
//   address.probe   {addresses} -> {errors}
//                   Calls address.echo on the sender at each address. An empty error means success.
//
// Thread safety: run() runs on an event loop, one call at a time. The ports must outlive this object.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "host/bootstrap/roster.h"
#include "net/peer/http_peers.h"

namespace hansa::bootstrap {

// Registers the handlers of both verbs.
void serve_address_checks(peer::HttpPeers& peers);

class AddressCheck {
 public:
  struct Ports {
    io::Disk& disk;
    io::Clock& clock;
    io::asio::EventLoops& loops;
    Logger& log;
    peer::HttpPeers& peers;
  };
  // `listen` is the address that the peer listener binds. With `unattended`, the check waits a minute for members
  // that cannot reach this node, because their name server may still have cached the address of its predecessor.
  AddressCheck(Ports ports, RosterQuery query, std::string listen, bool unattended)
      : ports_(ports), query_(std::move(query)), listen_(std::move(listen)), unattended_(unattended) {}

  // Returns true if the addresses are acceptable, and false if etcd did not respond. Fails with ErrorCode::conflict and
  // the reason if they are refused.
  io::Task<Result<bool>> run();
  // Like run(), but waits for etcd.
  io::Task<Result<void>> run_to_end();

 private:
  struct CheckedAddress {  // An address at which the other members must reach this node.
    std::string setting;
    std::string address;
  };
  struct Objection {
    enum class Kind : std::uint8_t {
      certain,
      failed_probe,  // It becomes certain if it is repeated.
      unanswered,    // It is about members that may have died moments ago.
    };
    Kind kind = Kind::certain;
    std::string reason;
  };
  struct Answers;
  io::Task<Result<bool>> examine_until_decided();
  io::Task<std::optional<Objection>> find_duplicate(const Roster& roster);
  io::Task<std::optional<Objection>> find_unreachable(const Roster& roster);
  io::Task<void> ask(RosterMember member, Answers* answers);
  Result<void> open_targets();

  const Ports ports_;
  const RosterQuery query_;
  const std::string listen_;
  const bool unattended_;
  std::vector<CheckedAddress> targets_;
  std::vector<std::unique_ptr<http::Server>> listeners_;  // They answer on etcd's ports during the check.
  std::string etcd_error_;                                // Why etcd last failed to respond.
  int roster_failures_ = 0;
};

}  // namespace hansa::bootstrap
