#include "host/node/view_fetch.h"

#include <map>

#include "base/io/wait.h"
#include "base/json.h"
#include "catalog/query/snapshot.h"
#include "host/node/view_transfer.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::node {
namespace {

Error no_peer_error() {
  return make_error(ErrorCode::not_found, "no peer provided a copy of its view");
}

}  // namespace

ViewFetch::ViewFetch(io::Disk& disk, Logger& log, io::PeerNetwork& peers, PeerDirectory* peer_directory,
                     std::string self, std::string directory)
    : disk_(disk),
      log_(log),
      peers_(peers),
      peer_directory_(peer_directory),
      self_(std::move(self)),
      directory_(std::move(directory)) {}

Result<std::vector<ViewFetch::Peer>> ViewFetch::peers_of(std::unique_ptr<meta::sqlite::ReadTransaction> stale) const {
  catalog::DecodeCaches decoded;
  catalog::Snapshot view(std::move(stale), decoded);
  HANSA_TRY(const auto nodes, view.nodes());
  std::vector<Peer> out;
  for (const auto& node : nodes) {
    if (node.id == self_ || node.record.state == catalog::NodeState::gone) continue;
    out.push_back({.id = io::NodeId(node.id), .address = node.record.addresses.peer});
  }
  return out;
}

// During startup the peer network does not know the members' addresses yet.
void ViewFetch::make_reachable(const std::vector<Peer>& peers) {
  if (peer_directory_ == nullptr || peer_directory_->is_set()) return;
  std::map<io::NodeId, std::string> addresses;
  for (const auto& peer : peers) {
    if (!peer.address.empty()) addresses.emplace(peer.id, peer.address);
  }
  peer_directory_->set([addresses = std::move(addresses)](const io::NodeId& id) -> std::optional<std::string> {
    const auto known = addresses.find(id);
    return known == addresses.end() ? std::nullopt : std::optional(known->second);
  });
}

io::Task<Result<std::string>> ViewFetch::fetch(std::unique_ptr<meta::sqlite::ReadTransaction> stale) {
  Request request;
  HANSA_CO_TRY(request.peers, peers_of(std::move(stale)));
  co_return co_await fetch_from(std::move(request));
}

io::Task<Result<std::string>> ViewFetch::fetch_from(Request request) {
  make_reachable(request.peers);
  const std::string path = directory_ + "/" + std::string(fetched_view_name);
  for (std::size_t i = 0; i < request.peers.size(); ++i) {
    const Peer peer = request.peers[i];
    auto copied = co_await copy_from(peer, path, request);
    if (!copied && copied.error().code == ErrorCode::precondition && !peer.even_if_slow) {
      request.peers.emplace_back(peer).even_if_slow = true;
    }
    if (copied) {
      log_.info("copied the view of the metadata from a peer", {{"peer", peer.id.value()}});
      co_return path;
    }
    auto remove = [this, &path] { meta::sqlite::Replica::remove_files(disk_, path); };
    co_await io::blocking(io::Pool::disk, std::move(remove));
    if (copied.error().code == ErrorCode::cancelled) co_return std::move(copied).error();
    log_.info("failed to copy the metadata view from a peer",
              {{"peer", peer.id.value()}, {"error", copied.error().message}});
  }
  co_return no_peer_error();
}

io::Task<Result<std::uint64_t>> ViewFetch::ask_size(Peer peer) {
  auto call = peers_.call(peer.id, {.verb = "view.size", .arguments = "{}", .body = nullptr});
  HANSA_CO_TRY(const auto answer, co_await io::with_deadline(view_size_timeout, std::move(call)));
  const Json result = parse_json(answer.result);
  if (json_flag(result, "slow") && !peer.even_if_slow) {
    co_return make_error(ErrorCode::precondition, "the peer is slow, so the others are asked first");
  }
  co_return find_json_number(result, "bytes").value_or(0);
}

io::Task<Result<void>> ViewFetch::copy_from(Peer peer, std::string path, const Request& request) {
  HANSA_CO_TRY(const std::uint64_t size, co_await ask_size(peer));
  if (request.on_progress) request.on_progress(0, size);
  const std::chrono::seconds copying(static_cast<std::int64_t>(size / min_view_copy_bytes_per_second));
  auto call = peers_.call(peer.id, {.verb = "view.copy", .arguments = "{}", .body = nullptr});
  HANSA_CO_TRY(const auto answer, co_await io::with_deadline(view_copy_first_byte_timeout + copying, std::move(call)));
  if (!answer.body) co_return make_error(ErrorCode::corrupt, "the peer's response has no body");
  const Json result = parse_json(answer.result);
  const auto announced = find_json_number(result, "bytes");
  const std::string salt = find_json_string(result, "salt").value_or("");
  const KeyRing keys =
      request.secret.derive([&salt](const std::string& secret) { return view_copy_key(secret, salt); });
  auto make = [this, &path]() -> Result<std::unique_ptr<io::File>> {
    meta::sqlite::Replica::remove_files(disk_, path);  // A previous run may have left these files.
    return disk_.open(path, io::OpenMode::create_private);
  };
  HANSA_CO_TRY(const auto file, co_await io::blocking(io::Pool::disk, std::move(make)));
  const auto report = [&request, &announced](std::uint64_t bytes) {
    if (request.on_progress) request.on_progress(bytes, announced.value_or(bytes));
  };
  HANSA_CO_TRY(const std::uint64_t received, co_await receive_view(*answer.body, *file, keys, report));
  if (announced.value_or(received) == received) co_return {};
  co_return make_error(ErrorCode::corrupt, "the copy of the view ended early");
}

}  // namespace hansa::node
