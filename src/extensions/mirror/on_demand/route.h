// Decisions about a request: which upstreams it may be sent to, and which local repository and tag answer it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/query/mirrored.h"
#include "extensions/mirror/context.h"
#include "registry/auth/access.h"

namespace hansa::mirror {

// If two upstreams mirror "app:1.0" into one repository, only one of them gets the local tag "1.0". A request that
// selects the other with containerd's `?ns=` uses the *scoped tag* "_ns.<hash>.1.0". Such tags are not listed.
inline constexpr std::string_view scoped_tag_prefix = "_ns.";
inline constexpr std::size_t max_via_ids = 8;  // Bounds the chain of mirrors that one request passes through.

struct Route {
  oci::RepositoryName local;  // Differs from the requested name if `?ns=` selects an upstream with a destination.
  std::vector<MirroredRepository> targets;  // The on-demand upstreams to ask, in order. May be empty.
  bool background = false;                  // One of them has on_demand_in_background.
  // `?ns=` excludes some upstreams of the repository. `selected` names the others, including periodic ones.
  bool narrowed = false;
  bool selects_first = true;  // `selected` includes the first upstream that mirrors the repository.
  std::set<std::string> selected = {};

  std::optional<RepositoryKind> kind = std::nullopt;  // Resolution::kind.
  bool needs_all_parts = false;  // The caller copies an image, and omits what is not found (MirrorHints::waits).

  // Returns a key that is equal for requests that would ask the same upstreams in the same way.
  std::string key() const;
  // Returns the names of the upstreams. Requests with the same group share the limits on running work.
  std::string group() const;
};

// The local repositories that a request can mean.
//
// With `?ns=`, containerd sends the upstream's own name, unless `override_path` makes it put the destination in front.
// If quay.io is mirrored below `quay`, a request for `quay/busybox` can therefore mean two of its repositories. The
// upstream's own name comes first, so `first` is `quay/quay/busybox` and `second` is `quay/busybox`.
struct LocalNames {
  oci::RepositoryName first;
  std::optional<oci::RepositoryName> second = std::nullopt;
};
LocalNames local_names(const Upstreams& upstreams, const oci::RepositoryName& requested,
                       const auth::MirrorHints& hints);

// Narrows the rules that reach `local` to those that this request may ask. Returns nullopt if the request must be
// answered from stored content alone: no such rule has `onDemand`, or the request has passed through this registry
// already.
std::optional<Route> find_route(const Context& context, const oci::RepositoryName& local, const Resolution& resolution,
                                const auth::MirrorHints& hints);

// Returns true if the caller may skip an upload after a successful HEAD, which must therefore confirm only stored
// content. That includes anonymous callers, because some clients send credentials only when challenged. It is never
// true in a cache, which takes no pushes, or for containerd's pulls and other mirrors.
bool needs_stored_content(const auth::Access& who, const Route& route);

// The longest time that a request of a push waits for an upstream.
inline constexpr io::Duration max_pusher_wait = std::chrono::seconds(4);

// Returns true if the request may belong to a push that the registry would accept. Such a request must not fail because
// of an upstream.
bool may_belong_to_push(const Context& context, const auth::Access& who, const Route& route);

// Returns true if a hosted repository has the manifest, and no polling rule can have missed any of its attachments: a
// client has pushed the manifest, or each rule has completed a round that copies attachments.
bool has_known_attachments(const Context& context, const Route& route, const oci::Digest& subject);

struct LocalTag {
  oci::Tag name;
  catalog::MirrorTag state;
};
// Returns the local tag that stands for `tag` on this route: `tag` itself, or a scoped tag (see above).
Result<LocalTag> locate_tag(catalog::Snapshot& view, const Route& route, const oci::Tag& tag);

// Returns true if the error leaves open whether the upstream has the content.
bool is_outage(const Error& error);

// Returns true if the upstream has refused a part of an image, and the caller would take "not found" for its absence.
// `subject` is set if the part is an attachment. Only the subject's own upstream counts then, because most images lack
// some attachments, and the other upstreams may refuse every name that they do not know.
bool is_refused_part(const Context& context, const Route& route, const MirroredRepository& target, const Error& error,
                     const std::optional<oci::Digest>& subject = std::nullopt);
// Returns the error for the client after such a refusal. It has ErrorCode::wrong_state.
Error refused_part_error(const Error& refusal);

// Collects the failures of the upstreams that were asked, and chooses the error for the client.
class Failures {
 public:
  void add(const MirroredRepository& target, const Error& error);
  // Returns ErrorCode::unavailable if any failure may be temporary, ErrorCode::invalid if one is_permanent(), and
  // otherwise ErrorCode::not_found. A refusal is reported as not found, because public registries refuse unknown names,
  // and because the client's own credentials are not at fault.
  Error for_client(Subject subject, const std::string& what) const;

 private:
  bool outage_ = false;
  bool permanent_ = false;
  std::string details_;
};

}  // namespace hansa::mirror
