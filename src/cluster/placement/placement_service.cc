#include "cluster/placement/placement_service.h"

#include <algorithm>

#include "base/bytes.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {

std::uint64_t effective_min_free(io::DiskSpace space, std::uint64_t min_free) {
  constexpr std::uint64_t usual_divisor = 50;
  constexpr std::uint64_t least_divisor = 3;
  if (min_free != 0) return min_free;
  return std::min(std::max<std::uint64_t>(space.total / usual_divisor, GiB), space.total / least_divisor);
}

bool is_disk_full(io::DiskSpace space, std::uint64_t min_free, bool was_full) {
  constexpr std::uint64_t margin_divisor = 4;
  min_free = effective_min_free(space, min_free);
  return space.available < min_free || (was_full && space.available - min_free < min_free / margin_divisor);
}

bool FreeSpace::is_full() {
  if (const auto space = disk_.space(path_)) full_ = is_disk_full(*space, min_free_, full_);
  return full_;
}

PlacementService::PlacementService(const Ports& ports, const Options& options)
    : ports_(ports.replication),
      space_(ports.disk, options.root, options.min_free_space),
      confirmer_(ports.replication, ports.selector),
      dropper_({.replication = ports.replication,
                .files = ports.files,
                .selector = ports.selector,
                .confirmer = confirmer_,
                .may_delete = ports.may_delete},
               options.drop_delay) {}

void PlacementService::attach(Replicator::Ports& replicator) {
  replicator.is_full = [this] { return space_.is_full(); };
  replicator.full_members = [this] { return full_members(); };
  replicator.member_has = [this](std::string member, oci::Digest digest) {
    return member_has(std::move(member), std::move(digest));
  };
  replicator.live_peers = [this] { return live_peers(); };
  replicator.member_lacks = [this](std::string member, oci::Digest digest) {
    return member_lacks(std::move(member), std::move(digest));
  };
}

void PlacementService::add_progress(ReplicationProgress& progress) {
  const auto surplus = dropper_.surplus();
  const auto dropped = dropper_.dropped();
  progress.surplus = surplus.blobs;
  progress.surplus_bytes = surplus.bytes;
  progress.dropped_blobs = dropped.blobs;
  progress.dropped_bytes = dropped.bytes;
  progress.full = progress.full || space_.is_full();
}

std::set<std::string> PlacementService::full_members() const {
  std::set<std::string> full;
  for (const MemberState& member : ports_.members.members()) {
    if (member.in_layout && member.load.full) full.insert(member.id.value());
  }
  return full;
}

std::set<std::string> PlacementService::live_peers() const {
  std::set<std::string> live;
  for (const MemberState& member : ports_.members.members()) {
    if (member.alive && member.id != ports_.members.self()) live.insert(member.id.value());
  }
  return live;
}

io::Task<Result<io::PeerResponse>> PlacementService::ask_for_receipt(std::string member, const oci::Digest& digest) {
  const io::NodeId peer(std::move(member));
  return call_peer(ports_.peers, ports_.catalog.peer_records().with_syncs(peer, ReplicationOptions().request_timeout),
                   peer, "blob.receipt", wire::encode_receipt_arguments(digest));
}

io::Task<bool> PlacementService::member_has(std::string member, oci::Digest digest) {
  const auto response = co_await ask_for_receipt(std::move(member), digest);
  co_return response.has_value();
}

io::Task<bool> PlacementService::member_lacks(std::string member, oci::Digest digest) {
  const auto response = co_await ask_for_receipt(std::move(member), digest);
  co_return !response && response.error().code == ErrorCode::not_found;
}

}  // namespace hansa::cluster
