// Builds the JSON document that GET /v2/_hansa/cluster and `hansa cluster status --json` return. A single node appears
// as a cluster of one member. Field names are stable, but fields may be added. Sizes are in bytes, and there are no
// timestamps.
//
//   cluster                      the nonce of the cluster; empty for a single node
//   self                         the id of the reporting node
//   revision                     the newest revision known to the reporting node
//   health                       "healthy", "degraded" or "down"; see Health
//   read_only                    the operator's reason; absent unless the registry is read-only
//   under_replicated_blobs       see under_replicated_blobs()
//   unavailable_blobs            see unavailable_blobs()
//   counting_blobs               see may_have_uncounted_losses()
//   members[]
//     id, name, url, peer, version, alive, in_layout
//     ready, unready_reason      what its /readyz says; null if a live member does not report it
//     faults                     {ability: error} for what it cannot do; see Ability in condition.h
//     role, state                "store"; "active" or "draining"
//     zone, weight               as configured; the zone may be empty
//     share                      {blobs, bytes} that are assigned to it; null with `replicas: all` or until counted
//     disk_full                  whether it takes no new replicas
//     disk_total, disk_available, requests, uploads
//                                as last published by the member
//     sent, received             payload bytes since the member started
//     downloads                  as of its last heartbeat; zero and false for a member that is down
//       running, waiting         see io::Backlog
//       cut                      the downloads that ended early since the member started, for any reason
//       pending_bytes            what it still has to send to clients and peers
//       link_full                whether it has more to send than its link carries, which is no fault
//     applied, lag               the last published revision of its view, and how far that is behind `revision`
//     watermark                  null if the member has not published one
//       layout, revision         the layout number and the revision that it covers
//       full                     whether the member is alive and it has reached the revision of the newest layout
//       exceptions               the number of blobs that it excludes
//       exception_digests        the first shown_digests of those blobs
//     repair                     the progress of the backfill, as last published by the member
//       pending, pending_bytes   the blobs that it still has to fetch
//       scanning                 whether it is still looking for more, so that these are lower bounds
//       fetched_bytes            bytes backfilled since the member started
//       surplus, surplus_bytes   the replicas that it still has to hand over or drop
//       seconds_left             an estimate from the recent throughput; null if there is none
//     may_stop, may_stop_reason  the reason is empty if the member may be stopped
//   layout                       {number, members: [id], write_copies, revision, replicas: a number or "all"}
//   degraded[]                   one sentence for each problem
//   drift[]                      {rule, groups: [[id]]}; the members of a group have the same value for that setting
//   balancing[]                  one sentence for each group of clients that is not redirected to some members
//   metadata, voters             the state of the metadata store and of the managed etcd voters
//   history                      {step_seconds, members: [{id, sent: [], received: []}]}
//                                bytes per second for each recent step, oldest first; null if unknown
//
// A cluster on a bucket has no layout, counts of blobs, voters or balancing. Its members have the role
// "stateless" and no fields about replicas. It has these fields instead:
//
//   bucket                       {stores: [{name, location, reachable}], cache_bytes, cache_limit}
//   metadata.kind, .location     "log" or "etcd", and where the commit log is
#pragma once

#include <string>

#include "catalog/query/snapshot.h"
#include "cluster/status/health.h"

namespace hansa::cluster {

inline constexpr std::size_t shown_digests = 20;  // The maximum length of "exception_digests".

// Collects the status from a view. The caller must set needed_voters, also_degraded, metadata and voters, which the
// view does not contain. If the reporting node is the only member, it counts as alive, because a single node has no
// liveness lease.
Result<StatusInput> status_input(catalog::Snapshot& view, std::string cluster, std::string self);

// Returns the status document. If `metadata` or `voters` is not a JSON object, it is rendered as {}.
std::string status_json(const StatusInput& input);

}  // namespace hansa::cluster
