#include "catalog/records/records.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/oci/attachment.h"
#include "catalog/records/key_names.h"
#include "catalog/records/record_kinds.h"

namespace hansa::catalog {

namespace keys {

namespace {
std::string join(std::string_view prefix, std::string_view name, char separator, std::string_view rest) {
  std::string key;
  key.reserve(prefix.size() + name.size() + 1 + rest.size());
  key.append(prefix).append(name).push_back(separator);
  key.append(rest);
  return key;
}
}  // namespace

std::string delete_guard(const oci::RepositoryName& name) {
  return key_name::repository + name.text();
}
std::string push_guard(const oci::RepositoryName& name) {
  return key_name::push_guard + name.text();
}
std::string manifest(const oci::RepositoryName& name, const oci::Digest& digest) {
  return join(key_name::manifest, name.text(), '@', digest.text());
}
std::string tag(const oci::RepositoryName& name, const oci::Tag& tag) {
  return join(key_name::tag, name.text(), ':', tag.text());
}
std::string expired(const oci::RepositoryName& name, const oci::Tag& tag) {
  return join(key_name::expired_tag, name.text(), ':', tag.text());
}
std::string link(const oci::RepositoryName& name, const oci::Digest& digest) {
  return join(key_name::link, name.text(), '@', digest.text());
}
std::string tombstone(const oci::RepositoryName& name, const oci::Digest& digest) {
  return join(key_name::tombstone, name.text(), '@', digest.text());
}
std::string node(std::string_view id) {
  return std::string(key_name::node).append(id);
}
std::string alive(std::string_view id) {
  return std::string(key_name::liveness).append(id);
}
std::string watermark(std::string_view id) {
  return std::string(key_name::watermark).append(id);
}
std::string pulls(std::string_view id, std::string_view batch) {
  return join(key_name::pull_batch, id, '/', batch);
}
std::string folded(std::string_view id) {
  return std::string(key_name::folded_batches).append(id);
}
std::string running_push(const oci::RepositoryName& name) {
  return key_name::pushing + name.text();
}
std::string stats(const oci::RepositoryName& name) {
  return key_name::stats + name.text();
}
std::string task(std::string_view name) {
  return std::string(key_name::task).append(name);
}

}  // namespace keys

KeyParts split_key(std::string_view key) {
  const RecordKind* const row = kind_of_key(key);
  if (row == nullptr) return {};
  const KeyKind kind = row->parsed_as;
  const std::string_view body = key.substr(row->key.size());
  const auto split_at = [&](char separator) {
    const std::size_t at = body.find(separator);
    return at == std::string_view::npos ? KeyParts{} : KeyParts{kind, body.substr(0, at), body.substr(at + 1)};
  };
  switch (kind) {
    case KeyKind::other: return {};
    case KeyKind::repository_kind:
    case KeyKind::delete_guard:
    case KeyKind::push_guard: return {kind, body, {}};
    case KeyKind::manifest:
    case KeyKind::link:
    case KeyKind::tombstone: return split_at('@');
    case KeyKind::tag: return split_at(':');
    default: return {kind, {}, body};
  }
}

std::vector<ReferenceItem> references_of(const oci::Manifest& manifest) {
  std::vector<ReferenceItem> items;
  std::set<std::pair<oci::Digest, ReferenceKind>> seen;
  const auto add = [&](ReferenceKind kind, const oci::Descriptor& descriptor) {
    if (seen.emplace(descriptor.digest, kind).second) items.push_back({kind, descriptor});
  };
  if (manifest.config) add(ReferenceKind::config, *manifest.config);
  for (const oci::Descriptor& blob : manifest.blobs) {
    // `blobs` lists the config too.
    if (manifest.config && blob.digest == manifest.config->digest) continue;
    add(ReferenceKind::layer, blob);
  }
  for (const oci::Descriptor& blob : manifest.foreign) add(ReferenceKind::foreign, blob);
  for (const oci::Descriptor& child : manifest.children) add(ReferenceKind::child, child);
  return items;
}

bool is_build_cache(const oci::Manifest& manifest) {
  constexpr std::string_view config_type = "application/vnd.buildkit.cacheconfig.v0";
  // Some clients ignore the type of the configuration in Docker's format.
  if (manifest.media_type == oci::media_type::docker_manifest) return false;
  if (manifest.subject || !manifest.children.empty() || !manifest.foreign.empty()) return false;
  if (manifest.config && manifest.config->media_type != config_type) return false;
  if (!manifest.artifact_type.empty() && manifest.artifact_type != config_type) return false;
  const auto is_cache_part = [&](std::string_view type) {
    return type == config_type || type.starts_with("application/vnd.oci.image.layer.") ||
           type.starts_with("application/vnd.docker.image.rootfs.");
  };
  return std::ranges::count(manifest.blobs, config_type, &oci::Descriptor::media_type) == 1 &&
         std::ranges::all_of(manifest.blobs, is_cache_part, &oci::Descriptor::media_type);
}

namespace {

// Returns the size of `text` after JSON escaping, in which a control character takes six bytes.
std::size_t escaped_size(std::string_view text) {
  std::size_t bytes = 0;
  for (const char c : text) {
    const bool control = static_cast<unsigned char>(c) < 0x20 || c == 0x7f;
    bytes += control ? 6 : c == '"' || c == '\\' ? 2 : 1;
  }
  return bytes;
}

}  // namespace

std::optional<oci::Digest> ManifestRecord::owning_subject() const {
  return oci::belongs_to_subject(artifact_type, listed) ? subject : std::nullopt;
}

ManifestRecord make_manifest_record(const oci::Manifest& manifest) {
  ManifestRecord record;
  record.kind = manifest.kind;
  record.media_type = manifest.media_type;
  record.size = manifest.size;
  record.artifact_type = manifest.artifact_type;
  record.is_build_cache = is_build_cache(manifest);
  if (manifest.subject) record.subject = manifest.subject->digest;
  record.annotations = manifest.annotations;
  record.references = references_of(manifest);
  constexpr std::size_t per_reference = 100;  // Digest, size and punctuation.
  std::size_t bytes = 0;
  for (const auto& [name, value] : record.annotations) bytes += escaped_size(name) + escaped_size(value);
  for (const ReferenceItem& item : record.references) bytes += per_reference + item.descriptor.media_type.size();
  if (bytes > max_record_details) {
    record.details_in_body = true;
    record.annotations.clear();
    record.references.clear();
  }
  return record;
}

std::uint64_t age_of(const TickRecord& tick, Revision tick_mod, Revision mod) {
  if (tick_mod <= mod) return 0;
  // The oldest retained tick that began after `mod` gives a lower bound. Earlier ones may have been thinned out.
  const auto first = std::ranges::find_if(tick.past, [mod](const TickEntry& entry) { return entry.mod > mod; });
  const TickNumber oldest = first == tick.past.end() ? tick.number : first->number;
  return tick.number - oldest + 1;
}

std::int64_t measured_since(const TickRecord& tick, Revision tick_mod, Revision mod) {
  if (tick_mod <= mod) return 0;
  const auto first = std::ranges::find_if(tick.past, [mod](const TickEntry& entry) { return entry.mod > mod; });
  return first == tick.past.end() ? 0 : std::max<std::int64_t>(0, tick.measured_ms - first->measured_ms);
}

}  // namespace hansa::catalog
