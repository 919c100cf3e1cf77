// Registry provides the operations of the OCI distribution specification, independent of HTTP. Each method serves one
// request of a client that is already authenticated. Permissions are checked here, against the same revision that the
// operation reads or commits. The `api` module translates results and errors to HTTP.
//
// The methods fail with these codes (subjects in parentheses): denied, unauthenticated, not_found (repository,
// manifest, blob, upload, tag), invalid, missing_reference (manifest), referenced (manifest, blob), range (upload),
// precondition (manifest), too_large, too_many, out_of_space, unavailable and corrupt (blob).
//
// If a cluster member cannot reach the metadata store and no peer has a current answer, it serves reads from its local
// view for a limited time and sets `stale` in the result (P6). An object that is missing from a stale view is reported
// as unavailable, never as not_found.
//
// Thread safety: the methods may be called concurrently from any executor. The registry and its dependencies must
// outlive every call.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/io/task.h"
#include "base/oci/manifest.h"
#include "base/oci/name.h"
#include "base/oci/push_time.h"
#include "registry/auth/access.h"
#include "registry/end_bytes.h"
#include "store/blob/store.h"

namespace hansa::registry {

inline constexpr std::size_t max_tags_per_push = 100;
// Limits the annotations in one page of referrers, including the manifest bodies that are read to obtain them. The
// entry that exceeds the limit is the last of its page.
inline constexpr std::size_t max_annotation_bytes = 4 * MiB;
inline constexpr std::size_t max_page = 1000;  // The default and maximum page size.
// The most source repositories tried by a mount without `from`.
inline constexpr std::size_t max_mount_candidates = 64;
inline constexpr std::size_t default_uploads = 1000;                     // Open upload sessions per node.
inline constexpr std::size_t default_manifest_cache = 16 * 1024 * 1024;  // In bytes.

// ---- pull -------------------------------------------------------------------------------------------------------

struct ManifestHead {
  oci::Digest digest;
  std::string media_type;
  std::uint64_t size = 0;
  bool stale = false;  // The result comes from a possibly outdated view (see above).
};

struct ManifestContent {
  ManifestHead head;
  std::shared_ptr<const std::string> body;
};

struct BlobHead {
  oci::Digest digest;
  std::uint64_t size = 0;
  std::string media_type;  // As declared by a manifest in this repository, or else application/octet-stream.
  bool stale = false;      // The result comes from a possibly outdated view.
};

// The parameters of a blob download.
struct BlobPull {
  std::uint64_t offset = 0;                                          // The first byte to return.
  std::uint64_t length = std::numeric_limits<std::uint64_t>::max();  // The default reads to the end.
  bool may_redirect = false;                                         // The client may be redirected elsewhere.
  bool secure = false;          // The request used TLS, so it must not be redirected to a node without TLS.
  std::string client;           // The client's address, used to recognise a retry. May be empty.
  std::string ticket;           // Replaces the credentials if another node redirected the client here (ticket.h).
  std::string user_agent = {};  // Some clients refuse a redirect to a private IP address.
  // If it is not 0, the range above is the whole blob, but the caller will read only this many bytes at its end.
  std::uint64_t suffix = 0;
  // The caller has another source of the bytes and needs only the decision. A stored blob that is not a manifest is
  // then not opened. Requires that `may_redirect` is false.
  bool check_only = false;
  // The offsets and lengths of the ranges that the caller will read after the first. They may reach past the end.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> further = {};
  std::string direct_host = {};  // The Host field of the request, or empty if the request shows a sign of a proxy.
  io::WallTime began = {};       // When the client began to pull from this repository, if known. A ticket carries it.
  std::string network = {};      // The network of an IPv6 client (http::client_network), or empty.

  // Returns the name under which the client gets its share of a queue. A host can choose among many IPv6 addresses.
  const std::string& share_key() const { return network.empty() ? client : network; }
};

// Directs the client to another node or to a bucket for the blob's data.
struct BlobRedirect {
  std::string url;     // http(s)://host:port of a node, or the complete URL if there is no ticket.
  std::string ticket;  // The client must present this ticket to that node.
};

struct BlobContent {
  BlobHead head;
  std::shared_ptr<blob::BlobReader> reader;  // Null if the client is redirected, or for BlobPull::check_only.
  std::optional<BlobRedirect> elsewhere;
  // Set if the permission to read this repository alone decides who gets the content: the repository certainly has the
  // verified blob, and no pull rule applies to it. A mirror may answer from another repository than the requested one.
  std::optional<oci::RepositoryName> governed_by = std::nullopt;
};

// ---- push -------------------------------------------------------------------------------------------------------

// The progress of an upload session. The bytes [0, received) have arrived.
struct UploadStatus {
  std::string session;
  std::uint64_t received = 0;
};

// Counts the upload requests that were rejected since the process started, because of a limit on sessions or bytes.
struct UploadRefusals {
  std::uint64_t all = 0;
  std::uint64_t per_client = 0;  // The subset that exceeded the quota of one user or anonymous address.
};

// The Content-Range of a chunk. Streamed bodies have none.
struct ChunkRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;  // inclusive
};

struct ManifestPush {
  oci::Reference reference;    // A tag, or the digest that the body must have.
  std::vector<oci::Tag> tags;  // Additional tags (?tag=). Allowed only with a digest reference.
  std::string media_type;      // The request's Content-Type without parameters.
  std::string body;
  // Preconditions. With If-Match, every tag of the push must currently point to this digest. With If-None-Match: *,
  // none of the tags may exist.
  std::optional<oci::Digest> if_match;
  bool if_none_match = false;
  bool check_sizes = true;    // Reject descriptors whose size is not that of the content. An import does not.
  bool from_history = false;  // See catalog::ManifestPut. No client's request may set it.
  std::optional<EndBytes> end_state = std::nullopt;  // Only with `from_history`.
  std::optional<oci::PushTime> pushed = {};          // Set if it comes from another registry.
  bool into_cache = false;         // The takeover of zot's storage fills a cache. No client's request may set it.
  std::string imported_from = {};  // See oci::imported_from_header.
};

struct ManifestPushed {
  oci::Digest digest;
  std::optional<oci::Digest> subject;
  std::vector<oci::Tag> tags;  // The tags that this push set.
};

// ---- lists ------------------------------------------------------------------------------------------------------

struct Page {
  // The maximum number of entries, which may be 0. If unset, the server's limit applies.
  std::optional<std::size_t> limit;
  std::string after;  // The list starts after this entry, or at the beginning if it is empty.
};

struct NameList {
  std::vector<std::string> names;  // Sorted bytewise.
  bool more = false;
  bool stale = false;    // The result comes from a possibly outdated view.
  bool partial = false;  // The entries of an upstream are missing.
};

struct Referrer {
  oci::Descriptor descriptor;
  std::string artifact_type;  // Empty if the manifest has none.
  oci::Annotations annotations;
};

struct ReferrerList {
  std::vector<Referrer> referrers;  // Sorted by digest.
  bool more = false;
  bool stale = false;    // The result comes from a possibly outdated view.
  bool partial = false;  // The entries of an upstream are missing.
};

class Registry {
 public:
  virtual ~Registry() = default;

  // Returns the repository that answers the caller's reads of `requested`. Only a mirror returns another name.
  virtual oci::RepositoryName local_name(const auth::Access& /*who*/, const oci::RepositoryName& requested) const {
    return requested;
  }
  // Returns true if `id` is this registry's own id as a mirror (upstream::Via). The API uses it to refuse a request
  // that the registry has sent to itself.
  virtual bool has_mirror_id(std::string_view /*id*/) const { return false; }
  // Fails with catalog::push_into_cache() if a push of this caller would. Pushes ask for themselves, so this only lets
  // a preview or a long copy fail early. The arguments must outlive the task.
  virtual io::Task<Result<void>> admit_push(const auth::Access& /*who*/, const oci::RepositoryName& /*name*/) {
    co_return {};
  }

  // head_manifest() and get_manifest() pass a barrier or use a read lease, so they see every acknowledged write
  // (docs/design/metadata.md).
  virtual io::Task<Result<ManifestHead>> head_manifest(auth::Access who, oci::RepositoryName repository,
                                                       oci::Reference reference) = 0;
  virtual io::Task<Result<ManifestContent>> get_manifest(auth::Access who, oci::RepositoryName repository,
                                                         oci::Reference reference) = 0;
  virtual io::Task<Result<ManifestPushed>> put_manifest(auth::Access who, oci::RepositoryName repository,
                                                        ManifestPush push) = 0;
  // Deletes a tag or, given a digest, the manifest with all its tags. Fails with exists if there are several tags and
  // the access policy detects collisions.
  virtual io::Task<Result<void>> delete_manifest(auth::Access who, oci::RepositoryName repository,
                                                 oci::Reference reference) = 0;

  // Returns a blob's metadata. Manifests are also served as blobs, because containerd probes for them that way. If the
  // caller may push, the call renews the grace period of an unreferenced blob (docs/design/garbage-collection.md), and
  // fails with not_found if the data is lost, so that the client uploads it again (ADR 6).
  virtual io::Task<Result<BlobHead>> head_blob(auth::Access who, oci::RepositoryName repository,
                                               oci::Digest digest) = 0;
  // Opens a blob for reading, or redirects the client. Fails with denied if `pull` has a ticket that is not valid for
  // this blob, whatever the caller's permissions. Verifies the start of the requested range, and fails with corrupt if
  // it is damaged and no peer can supply the blob. A blob that is missing locally may still be arriving while it is
  // read (BlobReader::is_partial).
  virtual io::Task<Result<BlobContent>> get_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                                 BlobPull pull = {}) = 0;
  virtual io::Task<Result<void>> delete_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest) = 0;
  // Links a blob from another repository. Returns false if there is no source that the caller may read, in which case
  // the client should upload the blob. Without `from`, it searches the repositories that have the blob.
  virtual io::Task<Result<bool>> mount_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                            std::optional<oci::RepositoryName> from) = 0;

  // Opens an upload session. The session belongs to one repository and one user, and all others get not_found. In a
  // cluster, any node serves the session. On a bucket, the session ends with the node that opened it. On replicated
  // disks it survives that node, and a body without a range is then rejected with ErrorCode::range until the client has
  // called upload_status().
  virtual io::Task<Result<UploadStatus>> begin_upload(auth::Access who, oci::RepositoryName repository,
                                                      oci::Algorithm algorithm) = 0;
  virtual io::Task<Result<UploadStatus>> upload_status(auth::Access who, oci::RepositoryName repository,
                                                       std::string session) = 0;
  // Appends the body. If `range` does not start at the number of bytes received, fails with ErrorCode::range and
  // changes nothing. If the body is interrupted, the bytes that arrived are kept so that the client can resume.
  virtual io::Task<Result<UploadStatus>> append_upload(auth::Access who, oci::RepositoryName repository,
                                                       std::string session, std::optional<ChunkRange> range,
                                                       io::ByteSource& body) = 0;
  // Appends the body, which may be empty, stores the upload durably as the blob `digest` and links it to the
  // repository. If the digest does not match, fails with invalid and discards the session. A finished session is
  // remembered for one GC tick, so that a repeated PUT succeeds.
  virtual io::Task<Result<void>> finish_upload(auth::Access who, oci::RepositoryName repository, std::string session,
                                               std::optional<ChunkRange> range, io::ByteSource& body,
                                               oci::Digest digest) = 0;
  virtual io::Task<Result<void>> cancel_upload(auth::Access who, oci::RepositoryName repository,
                                               std::string session) = 0;
  // Uploads a whole blob in one request (POST ?digest=).
  virtual io::Task<Result<void>> push_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                           io::ByteSource& body) = 0;

  // Imports `file`, which must be on the blob store's file system, by creating a hard link, and links the blob to the
  // repository. The original file remains. Fails with invalid if the digest does not match, and with unsupported if the
  // blob store cannot create hard links.
  virtual io::Task<Result<void>> adopt_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                            std::string file);

  // Lists the tags of a repository. In all lists, `page.after` need not exist.
  virtual io::Task<Result<NameList>> list_tags(auth::Access who, oci::RepositoryName repository, Page page) = 0;
  // Lists the repositories that the caller may read.
  virtual io::Task<Result<NameList>> list_repositories(auth::Access who, Page page) = 0;
  // Lists the referrers of `subject`, which need not exist. An unknown repository has no referrers. If `types` is not
  // empty, only those artifact types are listed. `page.after` is a digest.
  virtual io::Task<Result<ReferrerList>> list_referrers(auth::Access who, oci::RepositoryName repository,
                                                        oci::Digest subject, std::vector<std::string> types,
                                                        Page page) = 0;
};

}  // namespace hansa::registry
