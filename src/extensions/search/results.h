// The results of search queries (search.h). Values follow zot's rules (docs/design/search.md). Sizes are in bytes.
// Every text that comes from a manifest or a configuration is untrusted, valid UTF-8 and of bounded length.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "extensions/scan/results/report.h"

namespace hansa::search {

// What search queries say about vulnerability scans (search.h). See docs/design/search.md, "Vulnerabilities".

// zot shows this in place of a package's missing path or fixed version, and a search text can match it.
inline constexpr std::string_view not_specified = "Not Specified";

// The scan of a manifest, or of all platforms of an index.
struct Scan {
  // An index is `scanned` only if all its platforms are.
  enum class State : std::uint8_t { disabled, pending, failed, unscannable, scanned };
  State state = State::disabled;
  bool partial = false;  // The state is not `scanned`, but some platforms have a result.
  std::string reason;    // Explains the state. With `scanned`, it is empty unless a later scan has failed.
  std::string warning;   // Why the findings may be incomplete.
  // Of distinct vulnerabilities, without Counts::fixable. Unless the state is `scanned`, it is nullopt instead of all
  // zero, so that an unscanned image does not look clean.
  std::optional<scan::Counts> counts;
  std::optional<io::WallTime> scanned;   // Of the oldest result, like the next one.
  std::optional<io::WallTime> database;  // When the vulnerability database was built.
};

struct Findings {
  std::vector<scan::Finding> items;
  std::uint64_t total = 0;  // Matches on all pages.
  scan::Counts matching;    // Of the matches on all pages.
  scan::Counts unfiltered;  // Before the texts and the severity of the query were applied.
};

using Timestamp = std::optional<io::WallTime>;  // nullopt if the time is unknown.
using TextMap = std::map<std::string, std::string>;

// What a manifest is, judged by its media types. `index` is an index of images. Another index has the kind of its
// artifact type, or else of its first child.
enum class Kind : std::uint8_t { image, index, helm_chart, build_cache, signature, sbom, other };

struct Platform {
  std::string os;
  std::string arch;  // With the variant, as in "arm/v7".
  bool empty() const { return os.empty() && arch.empty(); }
  auto operator<=>(const Platform&) const = default;
};

struct Layer {
  std::string digest;
  std::uint64_t size = 0;
  std::string media_type;
  std::string title;  // The annotation org.opencontainers.image.title, which names the file of an artifact.
};

// One entry of the history in an image's configuration.
struct BuildStep {
  Timestamp created;
  std::string created_by;
  std::string author;
  std::string comment;
  bool empty_layer = false;
};

// A layer with the step that built it. A step may have no layer. An image without a history has no steps.
struct HistoryEntry {
  std::optional<Layer> layer;
  std::optional<BuildStep> step;
};

// A signature that is present. There is one for each layer of a signature manifest.
struct Signature {
  std::string tool;    // "cosign" or "notation".
  std::string digest;  // Of the signature manifest.
  // The index leaves the verdict empty, and the API adds it (extensions/search/api/signatures.h).
  std::string status = {};
  std::string reason = {};
  std::string key_name = {};
  std::string author = {};
};

struct Referrer {
  std::string digest;
  std::string media_type;
  std::string artifact_type;
  std::uint64_t size = 0;  // Of the manifest alone.
  Kind kind = Kind::other;
  TextMap annotations;
  // True for a signature that is reported as a Signature. zot omits these from its lists of referrers.
  bool is_signature = false;
};

// The well-known annotations and labels. A missing one is empty.
struct Description {
  std::string title;
  std::string description;
  std::string licenses;
  std::string labels;  // org.label-schema.labels
  std::string source;
  std::string documentation;
  std::string vendor;
  std::string authors;
};

// Whether the configuration blob of a manifest could be used.
enum class ConfigState : std::uint8_t {
  read,     // It was read, or its media type has nothing to read.
  pending,  // It could not be read yet. The index tries again.
  invalid,  // It is malformed or too large.
};

// An image manifest: the only one of an image, or one below an index.
struct Manifest {
  std::string digest;
  std::string media_type;
  std::string artifact_type;  // The artifactType field, or else the media type of the configuration.
  Kind kind = Kind::image;
  std::string config_digest;
  ConfigState config_state = ConfigState::read;
  std::uint64_t size = 0;  // Of the manifest, the configuration and the layers.
  Platform platform;       // From the configuration, or else from the index. May be empty.
  Timestamp updated;
  std::uint64_t downloads = 0;
  std::vector<Signature> signatures;
  std::vector<Layer> layers;
  std::vector<HistoryEntry> history;    // Only with Detail::history.
  bool history_exceeds_layers = false;  // The history names more layers than exist, and was cut at the first of them.
  std::vector<Referrer> referrers;      // Only with Detail::referrers. In the order of their pushes.
  TextMap annotations;                  // Only with Detail::metadata, like the next two.
  TextMap labels;                       // Of the configuration.
  // A JSON object: the `config` member of an image's configuration (Env, Cmd, ...), or the whole configuration of a
  // Helm chart. Empty if there is none.
  std::string configuration;
  Scan scan;  // Only with Detail::scans.
};

// A tag, or a manifest that was requested by its digest, with what it points to.
struct Image {
  std::string repository;
  std::string tag;  // Empty if the image was requested by its digest.
  std::string digest;
  std::string media_type;
  std::string artifact_type;
  Kind kind = Kind::image;
  std::uint64_t size = 0;  // Of `manifests`. The index itself is not counted.
  Timestamp updated;       // When the image was built.
  Timestamp pushed;        // When the manifest was last pushed.
  Timestamp tagged;        // When the tag was last pushed.
  Timestamp last_pull;
  std::string pushed_by;  // The first pusher. Empty if that was anonymous or is unknown.
  std::string tagged_by;  // Who last pushed the tag. Likewise.
  std::string upstream;   // The upstream from which the image was mirrored, or empty.
  std::uint64_t downloads = 0;
  Description description;
  std::vector<Signature> signatures;
  // The image manifests that are present, with nested indexes flattened. A query by digest or by layers lists only
  // those that match.
  std::vector<Manifest> manifests;
  bool truncated = false;                  // The index has more manifests than image_tree.h allows.
  std::vector<Platform> absent_platforms;  // One for each child of a sparse index that is not in the repository.
  std::vector<Referrer> referrers;         // Only with Detail::referrers.
  TextMap annotations;                     // Only with Detail::metadata.
  Scan scan;  // Only with Detail::scans. It covers all platforms, also those that `manifests` leaves out.
};

struct Repository {
  std::string name;
  std::string description;          // What its owners have written, or empty.
  std::string cache_of;             // The upstream, or empty if the repository is hosted.
  Timestamp updated;                // The latest time at which one of its images was built or tagged.
  Timestamp last_push;              // Of a tag.
  Timestamp last_pull;              // Of any manifest.
  std::uint64_t size = 0;           // Of the distinct blobs and manifests that its tags reach.
  std::uint64_t untagged_size = 0;  // What its pushed images without a tag add. Only with Detail::untagged_size.
  std::uint64_t tags = 0;
  std::vector<Platform> platforms;
  std::vector<std::string> vendors;
  Kind kind = Kind::other;      // Of its newest image.
  std::optional<Image> newest;  // The tag that was built last. nullopt without tags or Detail::newest_image.
  std::uint64_t downloads = 0;
  std::uint64_t stars = 0;
  bool starred = false;  // By the caller.
  bool bookmarked = false;
  int rank = 0;  // How well the name matches the text of the query; lower is better.
};

template <class Item>
struct Page {
  std::vector<Item> items;
  std::uint64_t total = 0;  // Matches on all pages.
};

// A manifest with those of its tags that match a query.
struct TaggedImage {
  Image image;                    // With the first of these tags in the order of the query.
  std::vector<std::string> tags;  // At most max_listed_tags: `latest`, and then the shortest.
  std::uint64_t tag_count = 0;
  std::uint64_t other_tag_count = 0;  // Of its tags that do not match.
};

struct TaggedImages {
  Page<TaggedImage> page;
  std::uint64_t tag_count = 0;  // The matching tags on all pages.
};

struct AffectedImages {
  Page<Image> page;
  // Tags that are not listed but might be, because a platform lacks the result of a scan, and images without a tag that
  // have the vulnerability or may have it.
  std::uint64_t unchecked = 0;
};

// Of the repositories that have tags.
struct Totals {
  std::uint64_t repositories = 0;
  std::uint64_t tags = 0;
  std::uint64_t size = 0;           // The sum of Repository::size.
  std::vector<Platform> platforms;  // Those that occur, in order.
};

// The state of this node's index.
struct Status {
  enum class State : std::uint8_t {
    building,  // The index is being built or compared with the catalog. Results may be incomplete.
    ready,
    failing,  // The index cannot be written. Results may be out of date. The log has the error.
  };
  State state = State::building;
  std::string reason;  // Why the index is or was last built, such as "the index file is damaged". Names no repository.

  std::uint64_t percent = 0;   // The progress of building, from 0 to 100.
  std::uint64_t rebuilds = 0;  // How often this process has discarded an index file.
};
std::string_view to_string(Status::State state);  // Returns the name of the enumerator.

}  // namespace hansa::search
