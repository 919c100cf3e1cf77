#include "host/node/view_fetch.h"

#include <map>

#include "base/io/wait.h"
#include "catalog/query/snapshot.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::node {
namespace {

constexpr std::size_t download_buffer_bytes = 256 * KiB;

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
  HANSA_CO_TRY(const auto peers, peers_of(std::move(stale)));
  make_reachable(peers);
  const std::string path = directory_ + "/" + std::string(fetched_view_name);
  for (const auto& peer : peers) {
    auto copied = co_await copy_from(peer.id, path);
    if (copied) {
      log_.info("copied the view of the metadata from a peer", {{"peer", peer.id.value()}});
      co_return path;
    }
    log_.debug("failed to copy the metadata view from a peer",
               {{"peer", peer.id.value()}, {"error", copied.error().message}});
    if (copied.error().code == ErrorCode::cancelled) co_return std::move(copied).error();
  }
  co_return no_peer_error();
}

io::Task<Result<void>> ViewFetch::copy_from(io::NodeId peer, std::string path) {
  auto call = peers_.call(std::move(peer), {.verb = "view.copy", .arguments = "{}", .body = nullptr});
  HANSA_CO_TRY(const auto answer, co_await io::with_deadline(view_copy_first_byte_timeout, std::move(call)));
  if (!answer.body) co_return make_error(ErrorCode::corrupt, "the peer's response has no body");
  auto make = [this, &path]() -> Result<std::unique_ptr<io::File>> {
    meta::sqlite::Replica::remove_files(disk_, path);  // A previous run may have left these files.
    return disk_.open(path, io::OpenMode::create_private);
  };
  HANSA_CO_TRY(const auto file, co_await io::blocking(io::Pool::disk, std::move(make)));
  std::vector<std::byte> piece(download_buffer_bytes);
  std::uint64_t at = 0;
  while (true) {
    HANSA_CO_TRY(const std::size_t got, co_await io::with_deadline(view_copy_stall_timeout, answer.body->read(piece)));
    if (got == 0) co_return {};
    auto write = [&] { return file->write(at, ConstBytes(piece).first(got)); };
    HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, std::move(write)));
    at += got;
  }
}

}  // namespace hansa::node
