#include "extensions/scan/results/status.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "base/oci/image_walk.h"
#include "catalog/records/mirror_records.h"

namespace hansa::scan {
namespace {

constexpr std::array<std::string_view, 2> image_config_types = {oci::media_type::image_config,
                                                                "application/vnd.docker.container.image.v1+json"};
constexpr std::array<std::string_view, 6> archive_layer_types = {"application/vnd.oci.image.layer.v1.tar",
                                                                 "application/vnd.oci.image.layer.v1.tar+gzip",
                                                                 "application/vnd.oci.image.layer.v1.tar+zstd",
                                                                 "application/vnd.docker.image.rootfs.diff.tar",
                                                                 "application/vnd.docker.image.rootfs.diff.tar.gzip",
                                                                 "application/vnd.docker.image.rootfs.diff.tar.zstd"};
// The first of these states that a platform has is the state of its index.
constexpr std::array precedence = {State::failed, State::not_scanned, State::pending, State::scanned,
                                   State::not_scannable};

Status unfinished(State state, std::string reason) {
  return {.state = state, .reason = std::move(reason), .counts = {}, .results = {}};
}

void add_platform(Status& index, Status platform, const oci::Digest& digest) {
  const auto rank = [](State state) { return std::ranges::find(precedence, state); };
  const bool decides = rank(platform.state) < rank(index.state);
  if (decides || (platform.state == index.state && index.reason.empty())) {
    index.state = platform.state;
    index.reason = platform.reason.empty() ? "" : "manifest " + digest.text() + ": " + platform.reason;
  }
  for (std::size_t i = 0; i < severity_count; ++i) {
    index.counts.all[i] = std::max(index.counts.all[i], platform.counts.all[i]);
    index.counts.fixable[i] = std::max(index.counts.fixable[i], platform.counts.fixable[i]);
  }
  std::ranges::move(platform.results, std::back_inserter(index.results));
  index.outdated = index.outdated || platform.outdated;
  if (index.warning.empty()) index.warning = std::move(platform.warning);
}

class StatusReader {
 public:
  StatusReader(catalog::Snapshot& view, const oci::RepositoryName& repository, const Databases& databases)
      : view_(view), repository_(repository), databases_(databases) {}

  Result<Status> read(const oci::Digest& root) {
    Status index = unfinished(State::not_scanned, "the repository has no such manifest");
    oci::ImageWalk walk(root, max_index_manifests);
    while (const auto digest = walk.next()) {
      HANSA_TRY(auto status, visit(*digest, walk));
      if (!status) continue;
      if (*digest == root) {
        index = *std::move(status);
      } else {
        add_platform(index, *std::move(status), *digest);
      }
    }
    if (!walk.is_partial()) return index;
    index.state = State::failed;
    index.reason = fmt::format("the index has more than {} manifests or {} levels; ask for one platform by its digest",
                               max_index_manifests, oci::max_image_depth);
    return index;
  }

 private:
  // Returns the status of a manifest without its children, or nullopt if the repository lacks it.
  Result<std::optional<Status>> visit(const oci::Digest& digest, oci::ImageWalk<oci::Digest>& walk) {
    HANSA_TRY(const auto manifest, view_.manifest_record(repository_, digest));
    if (manifest) {
      const bool is_index = manifest->record.kind == oci::ManifestKind::index;
      if (is_index && walk.is_partial()) return std::optional<Status>();  // Its list could not change the state.
      HANSA_TRY(Status status, is_index ? of_index(digest, walk) : of_image(digest, manifest->record));
      return std::optional(std::move(status));
    }
    HANSA_TRY(const catalog::Revision incomplete, view_.mod_of(catalog::keys::incomplete(repository_, digest)));
    if (incomplete == 0) return std::optional<Status>();
    return std::optional(unfinished(State::pending, "the mirror is still fetching the image"));
  }

  Result<Status> of_index(const oci::Digest& digest, oci::ImageWalk<oci::Digest>& walk) {
    HANSA_TRY(const auto references, view_.references(repository_, digest));
    if (!references) return unfinished(State::pending, "the list of platforms is not loaded yet");
    for (const oci::Digest& child : references->children) walk.add_child(child);
    return unfinished(State::not_scannable, "the index lists no container image that this repository has");
  }

  Result<Status> of_image(const oci::Digest& digest, const catalog::ManifestRecord& manifest) {
    if (auto why = manifest.details_in_body ? std::nullopt : why_not_scannable(manifest.references)) {
      return unfinished(State::not_scannable, *std::move(why));
    }
    HANSA_TRY(const auto stored, read_result(view_, digest));
    const auto& [summary, failure] = stored.record;
    if (summary) {
      return Status{.state = State::scanned,
                    .reason = failure ? failure->reason : "",
                    .counts = summary->counts,
                    .results = {{digest, *summary}},
                    .outdated = summary->databases != databases_.fingerprint(),
                    .warning = summary->warning};
    }
    if (failure) return unfinished(failure->not_scannable ? State::not_scannable : State::failed, failure->reason);
    if (!databases_.vulnerabilities) {
      return unfinished(State::not_scanned, "the registry has no vulnerability database yet");
    }
    return unfinished(State::pending, "the scan has not finished yet");
  }

  catalog::Snapshot& view_;
  const oci::RepositoryName& repository_;
  const Databases& databases_;
};

}  // namespace

std::string_view to_string(State state) {
  switch (state) {
    case State::pending: return "pending";
    case State::failed: return "failed";
    case State::not_scannable: return "not_scannable";
    case State::scanned: return "scanned";
    case State::not_scanned: break;
  }
  return "not_scanned";
}

Result<Status> read_status(catalog::Snapshot& view, const oci::RepositoryName& repository, const oci::Digest& digest) {
  HANSA_TRY(const Databases databases, read_databases(view));
  return StatusReader(view, repository, databases).read(digest);
}

std::optional<std::string> why_not_scannable(const std::vector<catalog::ReferenceItem>& references) {
  for (const auto& [kind, descriptor] : references) {
    const std::string& type = descriptor.media_type;
    if (kind == catalog::ReferenceKind::foreign) return "a layer is stored outside the registry";
    if (kind == catalog::ReferenceKind::config && std::ranges::count(image_config_types, type) == 0) {
      return "it is not a container image: its configuration has the media type " + type;
    }
    if (kind == catalog::ReferenceKind::layer && std::ranges::count(archive_layer_types, type) == 0) {
      return "it is not a container image: a layer has the media type " + type;
    }
  }
  return std::nullopt;
}

}  // namespace hansa::scan
