#include "extensions/search/api/objects.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "extensions/search/api/arguments.h"
#include "extensions/search/api/signatures.h"
#include "extensions/search/api/vulnerabilities.h"
#include "net/cloud/timestamp.h"

namespace hansa::api::search {
namespace {

using graphql::list;
using graphql::object;
using graphql::Output;
using graphql::unresolved;
namespace results = hansa::search;

bool may(const auth::Access& caller, auth::Action action, const std::string& repository) {
  const auto name = oci::RepositoryName::parse(repository);
  return name && caller.may(action, *name);
}

Output permissions_output(const results::Repository& repository, const auth::Access& caller) {
  return object([&](std::string_view field) -> Output {
    const bool is_hosted = repository.cache_of.empty();
    if (field == "Create") return is_hosted && may(caller, auth::Action::create, repository.name);
    if (field == "Update") return is_hosted && may(caller, auth::Action::update, repository.name);
    if (field == "Delete") return may(caller, auth::Action::remove, repository.name);
    return unresolved(field);
  });
}

Output layer_output(const results::Layer& layer) {
  return object([&](std::string_view field) -> Output {
    if (field == "Digest") return layer.digest;
    if (field == "Size") return std::to_string(layer.size);
    return unresolved(field);
  });
}

Output build_step_output(const results::HistoryEntry& entry) {
  return object([&](std::string_view field) -> Output {
    if (!entry.step) return {};
    if (field == "Created") return time_output(entry.step->created);
    if (field == "CreatedBy") return entry.step->created_by;
    if (field == "Author") return entry.step->author;
    if (field == "Comment") return entry.step->comment;
    if (field == "EmptyLayer") return entry.step->empty_layer;
    return unresolved(field);
  });
}

Output history_output(const results::HistoryEntry& entry) {
  return object([&](std::string_view field) -> Output {
    if (field == "Layer") return entry.layer ? layer_output(*entry.layer) : Output();
    if (field == "HistoryDescription") return build_step_output(entry);
    return unresolved(field);
  });
}

Output annotations_output(const results::TextMap& annotations) {
  using Annotation = results::TextMap::value_type;
  std::vector<const Annotation*> entries;
  for (const Annotation& entry : annotations) entries.push_back(&entry);
  return Output::List{annotations.size(), [entries = std::move(entries)](std::size_t i) {
                        return object([entry = entries[i]](std::string_view field) -> Output {
                          return field == "Key" ? entry->first : entry->second;
                        });
                      }};
}

// Signatures appear in SignatureInfo instead.
Output referrers_output(const std::vector<results::Referrer>& referrers) {
  std::vector<const results::Referrer*> listed;
  for (const results::Referrer& referrer : referrers) {
    if (!referrer.is_signature) listed.push_back(&referrer);
  }
  const std::size_t count = listed.size();
  return Output::List{count, [listed = std::move(listed)](std::size_t i) { return referrer_output(*listed[i]); }};
}

// Resolves the fields that ImageSummary and ManifestSummary share.
template <class Summary>
Output summary_field(const Summary& summary, std::string_view field) {
  if (field == "Digest") return summary.digest;
  if (field == "Size") return std::to_string(summary.size);
  if (field == "LastUpdated") return time_output(summary.updated);
  if (field == "DownloadCount") return summary.downloads;
  if (field == "ArtifactType") return summary.artifact_type;
  if (field == "IsSigned") return !summary.signatures.empty();
  if (field == "SignatureInfo") return list(summary.signatures, signature_output);
  if (field == "Referrers") return referrers_output(summary.referrers);
  if (field == "Vulnerabilities") return scan_output(summary.scan);
  return unresolved(field);
}

Output manifest_output(const results::Manifest& manifest) {
  return object([&](std::string_view field) -> Output {
    if (field == "ConfigDigest") return manifest.config_digest;
    if (field == "Platform") return platform_output(manifest.platform);
    if (field == "Layers") return list(manifest.layers, layer_output);
    if (field == "History") return list(manifest.history, history_output);
    return summary_field(manifest, field);
  });
}

std::string_view index_state_name(const results::Status& status) {
  const bool again = status.state == results::Status::State::building && status.rebuilds > 0;
  return again ? "rebuilding" : to_string(status.state);
}

}  // namespace

// Writes the fraction of a second without trailing zeros, as Go does.
Output time_output(const results::Timestamp& time) {
  if (!time) return {};
  return cloud::format_rfc3339_nano(*time);
}

Output platform_output(const results::Platform& platform) {
  return object([&](std::string_view field) -> Output { return field == "Os" ? platform.os : platform.arch; });
}

Output repository_output(const results::Repository& repository, const auth::Access& caller) {
  return object([&](std::string_view field) -> Output {
    if (field == "Name") return repository.name;
    if (field == "LastUpdated") return time_output(repository.updated);
    if (field == "LastPushTimestamp") return time_output(repository.last_push);
    if (field == "LastPullTimestamp") return time_output(repository.last_pull);
    if (field == "Size") return std::to_string(repository.size);
    if (field == "UntaggedSize") return std::to_string(repository.untagged_size);
    if (field == "Platforms") return list(repository.platforms, platform_output);
    if (field == "Vendors") return list(repository.vendors, [](const std::string& vendor) { return Output(vendor); });
    if (field == "NewestImage") return repository.newest ? image_output(*repository.newest, caller) : Output();
    if (field == "DownloadCount") return repository.downloads;
    if (field == "StarCount") return repository.stars;
    if (field == "IsBookmarked") return repository.bookmarked;
    if (field == "IsStarred") return repository.starred;
    if (field == "Rank") return repository.rank;
    if (field == "TagCount") return repository.tags;
    if (field == "Description") return repository.description;
    if (field == "Permissions") return permissions_output(repository, caller);
    if (field == "CacheOf") return repository.cache_of.empty() ? Output() : Output(repository.cache_of);
    return unresolved(field);
  });
}

// A user's name is half of a login, so anonymous callers do not get it.
Output user_output(const std::string& user, const auth::Access& caller) {
  return caller.identity().user.empty() ? std::string_view() : std::string_view(user);
}

Output image_output(const results::Image& image, const auth::Access& caller) {
  return object([&](std::string_view field) -> Output {
    if (field == "RepoName") return image.repository;
    if (field == "Tag") return image.tag;
    if (field == "MediaType") return image.media_type;
    if (field == "Manifests") return list(image.manifests, manifest_output);
    if (field == "LastPullTimestamp") return time_output(image.last_pull);
    if (field == "PushTimestamp") return time_output(image.pushed);
    if (field == "TaggedTimestamp") return time_output(image.tagged);
    if (field == "PushedBy") return user_output(image.pushed_by, caller);
    if (field == "TaggedBy") return user_output(image.tagged_by, caller);
    if (field == "Description") return image.description.description;
    if (field == "Licenses") return image.description.licenses;
    if (field == "Labels") return image.description.labels;
    if (field == "Title") return image.description.title;
    if (field == "Source") return image.description.source;
    if (field == "Documentation") return image.description.documentation;
    if (field == "Vendor") return image.description.vendor;
    if (field == "Authors") return image.description.authors;
    if (field == "IsDeletable") return may(caller, auth::Action::remove, image.repository);
    if (field == "Kind") return kind_name(image.kind);
    return summary_field(image, field);
  });
}

Output tagged_images_output(const results::TaggedImages& found, const auth::Access& caller) {
  const auto item_output = [&caller](const results::TaggedImage& tagged) {
    return object([&tagged, &caller](std::string_view field) -> Output {
      if (field == "Image") return image_output(tagged.image, caller);
      if (field == "Tags") return list(tagged.tags, [](const std::string& tag) { return Output(tag); });
      if (field == "TagCount") return tagged.tag_count;
      if (field == "OtherTagCount") return tagged.other_tag_count;
      return unresolved(field);
    });
  };
  return object([&found, item_output](std::string_view field) -> Output {
    if (field == "Page") return page_info_output(found.page.total, found.page.items.size());
    if (field == "TagCount") return found.tag_count;
    if (field == "Results") return list(found.page.items, item_output);
    return unresolved(field);
  });
}

Output referrer_output(const results::Referrer& referrer) {
  return object([&](std::string_view field) -> Output {
    if (field == "MediaType") return referrer.media_type;
    if (field == "ArtifactType") return referrer.artifact_type;
    if (field == "Size") return referrer.size;
    if (field == "Digest") return referrer.digest;
    if (field == "Annotations") return annotations_output(referrer.annotations);
    return unresolved(field);
  });
}

Output catalog_output(const results::Totals& totals, const results::Status& status) {
  return object([&](std::string_view field) -> Output {
    if (field == "RepoCount") return totals.repositories;
    if (field == "TagCount") return totals.tags;
    if (field == "Size") return std::to_string(totals.size);
    if (field == "Platforms") return list(totals.platforms, platform_output);
    if (field == "IndexState") return index_state_name(status);
    if (field == "IndexReason") return status.reason;
    if (field == "IndexPercent") return status.percent;
    return unresolved(field);
  });
}

Output page_info_output(std::uint64_t total, std::size_t count) {
  return object([=](std::string_view field) { return field == "TotalCount" ? Output(total) : Output(count); });
}

}  // namespace hansa::api::search
