// Keys and values of the catalog's records in the metadata store (docs/design/commit-table.md).
//
// Repository names contain neither ':' nor '@', so keys need no escaping. Values are compact JSON with a format number
// ("f") and the id of the operation that wrote them ("op"). Fields added by newer versions are preserved when a record
// is rewritten. Wall-clock times are in milliseconds and are informational; no safety decision reads them (P10).
//
// codec.h has the functions that encode and decode them.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/digest.h"
#include "base/oci/manifest.h"
#include "base/oci/name.h"
#include "base/result.h"
#include "catalog/records/codec.h"
#include "catalog/records/key_names.h"
#include "store/meta/store.h"

namespace hansa::catalog {

using meta::Revision;
using TickNumber = std::uint64_t;

// The format that this version writes. Records with a newer format are rejected.
inline constexpr int record_format = 1;
// The format of the registries that the first release creates (format_record.h).
inline constexpr std::uint32_t first_format = 1;
// Maximum bytes of references and annotations stored inline in a manifest record (H15).
inline constexpr std::size_t max_record_details = 32 * 1024;

// Functions that build the key of each record.
namespace keys {
inline constexpr std::string_view tick = key_name::tick;
inline constexpr std::string_view layout = key_name::layout;
// The two conflict keys of a repository, which serialize deletes against pushes (H5). Deletes write the delete guard,
// repository/<name>, which also stores the RepositoryRecord. Pushes write the push guard, push-guard/<name>.
std::string delete_guard(const oci::RepositoryName& name);
std::string push_guard(const oci::RepositoryName& name);
std::string manifest(const oci::RepositoryName& name, const oci::Digest& digest);
std::string tag(const oci::RepositoryName& name, const oci::Tag& tag);
std::string expired(const oci::RepositoryName& name, const oci::Tag& tag);  // A tag removed by retention.
std::string link(const oci::RepositoryName& name, const oci::Digest& digest);
std::string tombstone(const oci::RepositoryName& name, const oci::Digest& digest);
std::string node(std::string_view id);
std::string alive(std::string_view id);
std::string watermark(std::string_view id);
std::string pulls(std::string_view id, std::string_view batch);
std::string folded(std::string_view id);
std::string running_push(const oci::RepositoryName& name);
std::string stats(const oci::RepositoryName& name);
std::string task(std::string_view name);
}  // namespace keys

enum class KeyKind : std::uint8_t {
  other,
  head,
  tick,
  layout,
  repository_kind,
  delete_guard,
  push_guard,
  manifest,
  tag,
  link,
  tombstone,
  node,
  alive,
  watermark
};
// The components of a key, as views into it. `rest` is the tag, the digest or the node id.
struct KeyParts {
  KeyKind kind = KeyKind::other;
  std::string_view repository;
  std::string_view rest;
};
KeyParts split_key(std::string_view key);

// Fields common to all records.
struct RecordBase {
  std::string operation;  // Id of the commit that wrote the record.
  std::string extra;      // Fields unknown to this version, as a JSON object; empty if there are none.
};

// A record without fields. Its existence or its revision is the information.
struct Marker : RecordBase {
  static const Codec<Marker> codec;
};

struct RepositoryRecord : RecordBase {
  static const Codec<RepositoryRecord> codec;
  std::int64_t created_ms = 0;
  std::string settings;  // A JSON object that the catalog does not interpret; may be empty.
};

// Says that a push may still be going on in a repository (catalog/running_pushes.h).
struct RunningPushRecord : RecordBase {
  static const Codec<RunningPushRecord> codec;
  Revision last_arrival = 0;  // A revision of the GC tick in which bytes or a blob last arrived.
  // When the tombstone of a possible part was last removed early, or 0, and for how long a push could need that part.
  Revision lost_part = 0;
  std::int64_t lost_part_needed_ms = 0;
};

// The role of a descriptor in a manifest. A `child` and a `foreign` blob need not exist in the registry.
enum class ReferenceKind : std::uint8_t { config, layer, child, foreign };
// Returns true if such a reference makes the blob present in the repository, so that members must store it.
constexpr bool is_required(ReferenceKind kind) {
  return kind == ReferenceKind::config || kind == ReferenceKind::layer;
}
struct ReferenceItem {
  ReferenceKind kind = ReferenceKind::layer;
  oci::Descriptor descriptor;
};
// Returns the references of `manifest`, with each (digest, kind) pair listed once.
std::vector<ReferenceItem> references_of(const oci::Manifest& manifest);
// Returns true for both forms of BuildKit's cache: an OCI image manifest with the cache's configuration, and an index
// that lists that configuration and layers. It is false for anything that also has a part of an image (ADR 104).
bool is_build_cache(const oci::Manifest& manifest);

struct ManifestRecord : RecordBase {
  static const Codec<ManifestRecord> codec;
  oci::ManifestKind kind = oci::ManifestKind::image;
  std::string media_type;
  std::uint64_t size = 0;  // Size of the manifest body in bytes.
  std::string artifact_type;
  bool is_build_cache = false;
  std::optional<oci::Digest> subject;
  // True if the references and annotations exceed max_record_details and must be read from the body.
  bool details_in_body = false;
  oci::Annotations annotations;
  std::vector<ReferenceItem> references;
  // True for a referrer that does not depend on its subject, because the subject is mirrored, or because the referrer
  // was pushed without a tag while the subject was absent. Signatures are sometimes stored in a separate repository.
  bool alone = false;
  // True for an attestation of BuildKit that an index has listed together with its subject. It outlasts that index.
  bool listed = false;
  // True once a pusher has confirmed the stored manifest by its digest, so that a coming index may list it (ADR 103).
  bool confirmed = false;
  std::int64_t pushed_ms = 0;
  std::string pushed_by;
  Revision pushed_mod = 0;  // If the record was rewritten without a push, the revision of the last push; otherwise 0.
  std::string upstream;     // The name of the upstream from which it was mirrored. Empty once a client has pushed it.
  // The credential that first put the digest into the repository, and when. Empty without an authenticated client.
  std::string first_credential;
  std::int64_t first_pushed_ms = 0;
  // The first push. Both are empty until a later one replaces `pushed_ms` and `pushed_by`.
  std::int64_t created_ms = 0;
  std::string created_by;
  // Returns the subject if the manifest is a part of it. Only the referrers API goes by `subject` alone.
  std::optional<oci::Digest> owning_subject() const;
  std::int64_t first_push_ms() const { return created_ms != 0 ? created_ms : pushed_ms; }
  const std::string& first_pusher() const { return created_ms != 0 ? created_by : pushed_by; }
  Revision pushed_at(Revision mod) const { return pushed_mod != 0 ? pushed_mod : mod; }
};
ManifestRecord make_manifest_record(const oci::Manifest& manifest);

// In the states `kept` and `purged`, no push may use the tombstone's blobs and `hansa gc --undo` ignores it (P8).
enum class TombstoneState : std::uint8_t {
  recent,
  kept,    // Its grace period is over, and it stays only for the history of tags.
  purged,  // The history no longer keeps it as a part of another image.
};

// Records that a manifest was deleted.
struct ManifestTombstone : RecordBase {
  static const Codec<ManifestTombstone> codec;
  ManifestRecord manifest;  // The deleted record, including the operation that wrote it (H8).
  // True if garbage collection, not a client, deleted the manifest. Only then can `hansa gc --undo` restore it
  // (plan_retention.h).
  bool swept = false;
  bool was_possible_part = false;  // The result of is_possible_part() (catalog/query/push_parts.h) at the deletion.
  TombstoneState state = TombstoneState::recent;
  Revision deleted_mod = 0;  // If the tombstone was rewritten, the revision of the original delete; otherwise 0 (H14).
  Revision deleted_at(Revision mod) const { return deleted_mod != 0 ? deleted_mod : mod; }
};

struct TagRecord : RecordBase {
  static const Codec<TagRecord> codec;
  oci::Digest digest;
  std::string media_type;
  std::int64_t pushed_ms = 0;
  std::string pushed_by;
  // If retention removed the tag or it was restored, the revision of the last push; otherwise 0.
  Revision pushed_mod = 0;
  std::string upstream;       // As in ManifestRecord.
  std::string imported_from;  // See oci::imported_from_header. Any other push of the tag clears it.
  // The upstream of a polling rule that has this imported tag with another digest. Empty if none is known.
  std::string conflict;
  bool kept = false;  // An administrator has accepted that the tag follows no upstream.
  Revision pushed_at(Revision mod) const { return pushed_mod != 0 ? pushed_mod : mod; }
};

// Evidence, passed to a planner, that one replica of a blob exists: the blob was fsynced on this node's disk when the
// node's view was at `tick` (H1). It is the catalog's counterpart of blob::DurabilityReceipt.
struct ReplicaReceipt {
  std::string node;
  std::string disk;
  TickNumber tick = 0;
};

// Makes a blob part of a repository, whether or not a manifest references it.
struct LinkRecord : RecordBase {
  static const Codec<LinkRecord> codec;
  std::uint64_t size = 0;  // In bytes.
  // True if a client deleted the blob. Such a link overrides older tombstones and is swept later (H8, H14).
  bool gone = false;
  // The "node#disk" of each receipt. These are hints for reads and never justify dropping a replica.
  std::vector<std::string> on;
  // The identity of the upstream, with its credentials, that delivered the bytes. Empty if they came another way.
  std::string upstream;
};

// A past tick of the GC clock.
struct TickEntry {
  TickNumber number = 0;
  Revision mod = 0;  // Revision at which the tick began.
  std::int64_t wall_ms = 0;
  std::int64_t measured_ms = 0;  // GC clock time at which the tick began.
};
// The GC clock. The current tick began at this record's mod revision.
struct TickRecord : RecordBase {
  static const Codec<TickRecord> codec;
  TickNumber number = 0;
  std::int64_t wall_ms = 0;
  std::int64_t length_ms = 0;  // Length of one tick: an eighth of the shortest grace period.
  // GC clock time at which this tick began, which is the sum of the lengths of all earlier ticks. The clock stops while
  // no node runs, so it never gets ahead of real time (P10).
  std::int64_t measured_ms = 0;
  // In ascending order: the last 16 ticks, and a progressively sparser sample of older ones.
  std::vector<TickEntry> past;
};
// Returns the number of ticks that began after revision `mod`. `tick_mod` is the mod revision of `tick`. Where the
// history is sparse, the result errs on the low side.
std::uint64_t age_of(const TickRecord& tick, Revision tick_mod, Revision mod);
// Like age_of(), but in milliseconds of the GC clock.
std::int64_t measured_since(const TickRecord& tick, Revision tick_mod, Revision mod);

inline constexpr std::uint64_t all_replicas = 0;  // The value of ClusterLayout::replicas for `replicas: all`.
inline constexpr std::uint64_t max_replicas = 16;
inline constexpr std::uint32_t min_weight = 1;
inline constexpr std::uint32_t default_weight = 100;
inline constexpr std::uint32_t max_weight = 1'000'000;

// What the placement of replicas needs to know about a member (catalog/placement/placement.h).
struct MemberAttributes {
  std::string zone;  // Members in the same zone may be lost together. Empty means that the member shares no zone.
  std::uint32_t weight = default_weight;  // The member's share of the replicas, relative to the other weights.
  bool operator==(const MemberAttributes&) const = default;
};
using AttributesByMember = std::map<std::string, MemberAttributes, std::less<>>;  // Omits members with the defaults.

// The set of members that store replicas.
struct ClusterLayout : RecordBase {
  static const Codec<ClusterLayout> codec;
  // Increases with every change.
  std::uint64_t number = 0;
  std::vector<std::string> members;       // Node ids.
  std::vector<std::string> previous;      // Members of the previous layout.
  std::uint64_t replicas = all_replicas;  // Replicas per blob.
  std::uint64_t write_copies = 1;         // The write quorum W: the number of receipts that a push needs.
  AttributesByMember attributes = {};
  AttributesByMember previous_attributes = {};
  std::uint64_t previous_replicas = all_replicas;
  // All layouts from this number on assign the same blobs to each of their members.
  std::uint64_t assigned_since = 0;
  // If this layout moves replicas, the revision of the view from which it was planned; otherwise 0.
  Revision planned_at = 0;
};

struct NodeAddresses {  // Where a node can be reached. Addresses may change; they are not part of the node's identity.
  std::string client;   // URL for clients; empty if unknown.
  std::string peer;     // host:port of the peer listener; empty if there is none.
  bool operator==(const NodeAddresses&) const = default;
};

// In both enums, `unknown` stands for a value that a newer version wrote.
enum class NodeRole : std::uint8_t { store, unknown };
enum class NodeState : std::uint8_t { active, draining, gone, unknown };
std::string_view to_string(NodeRole role);
std::string_view to_string(NodeState state);
NodeRole parse_node_role(std::string_view text);
NodeState parse_node_state(std::string_view text);

// The registration of a node, stored at node/<id>.
struct NodeRecord : RecordBase {
  static const Codec<NodeRecord> codec;
  std::string disk;  // Random id of the node's disk (H4).
  std::string boot;  // Random id of the node's current run.
  NodeAddresses addresses;
  NodeRole role = NodeRole::store;
  NodeState state = NodeState::active;
  // The stored text of an unknown role or state, so that it can be written back unchanged.
  std::string unknown_role;
  std::string unknown_state;
  // True if the node is gone because it was drained. Its disk can rejoin only after the operator undoes the drain.
  bool drained = false;
  std::string version;
  std::uint32_t format = first_format;  // The newest format of the registry that the node supports.
  // Hashes of the settings that must agree on all members ("accessControl", "retention", ...), used to detect drift.
  std::map<std::string, std::string> settings;
  MemberAttributes attributes = {};  // As configured. They take effect when a layout copies them.

  // Return the role and the state as they are stored, even if this version does not know them.
  std::string role_name() const;
  std::string state_name() const;
};

// Returns the value of a Marker, as stored at push-guard/<name> and task/<name>.
std::string encode_operation_id(std::string_view operation);
// Returns true if `operation` wrote `value`, which may be any record or the value of `head`. For a tombstone, the
// operation that wrote the deleted manifest also matches.
bool written_by(std::string_view value, std::string_view operation);

}  // namespace hansa::catalog
