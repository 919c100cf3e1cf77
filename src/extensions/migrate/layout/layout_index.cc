#include "extensions/migrate/layout/layout_index.h"

#include <fmt/core.h>

#include "base/oci/import_tag.h"

namespace hansa::importer {
namespace {

// Returns the name of an entry, or an empty string.
std::string name_of(const Json& row) {
  const Json& annotations = json_member(row, "annotations");
  const std::string name = json_string(annotations, name_annotation);
  return name.empty() ? json_string(annotations, containerd_name_annotation) : name;
}

}  // namespace

void LayoutEntry::add_time(const std::optional<oci::Tag>& tag, std::string_view annotation) {
  const auto time = oci::parse_push_time(annotation);
  if (!time) return;
  if (tag) tag_times.emplace(*tag, *time);
  if (!pushed || pushed->wall_ms < time->wall_ms) pushed = time;
}

Result<Json> parse_index_file(std::string_view text) {
  Json json = parse_json(text);
  if (!json.is_object()) return make_error(ErrorCode::invalid, Subject::file, "index.json: is not a JSON object");
  if (const Json& rows = json_member(json, "manifests"); rows.is_null() || rows.is_array()) return json;
  return make_error(ErrorCode::invalid, Subject::file, "index.json: \"manifests\" is not an array");
}

bool is_hansa_export(const Json& index) {
  return json_member(index, "annotations").contains(oci::push_order_annotation);
}

Result<std::optional<oci::Tag>> tag_in_name(std::string_view name) {
  constexpr auto none = std::string_view::npos;
  const std::size_t at = name.find('@');
  const bool has_digest = at != none && oci::Digest::parse(name.substr(at + 1)).has_value();
  if (has_digest) name = name.substr(0, at);
  const std::size_t slash = name.rfind('/');
  if (slash != none) name.remove_prefix(slash + 1);  // A colon before the last slash belongs to a port.
  if (const std::size_t colon = name.find(':'); colon != none) {
    if (oci::Digest::parse(name)) return std::optional<oci::Tag>();
    name.remove_prefix(colon + 1);
  } else if (has_digest && (slash != none || name.empty())) {
    return std::optional<oci::Tag>();
  } else if (slash != none) {
    name = "latest";
  }
  HANSA_TRY(oci::Tag tag, oci::Tag::parse(name));
  return std::optional(std::move(tag));
}

Result<LayoutIndex> parse_layout_index(std::string_view text) {
  HANSA_TRY(const Json json, parse_index_file(text));
  LayoutIndex index;
  index.in_push_order = is_hansa_export(json);
  std::map<oci::Tag, oci::Digest> taken;
  for (const auto& row : json_member(json, "manifests")) {
    const auto digest = row.is_object()
                            ? oci::Digest::parse(json_string(row, "digest"))
                            : Result<oci::Digest>(make_error(ErrorCode::invalid, "the entry is not an object"));
    if (!digest) {
      index.problems.push_back("skipped an entry of \"manifests\": " + digest.error().message);
      continue;
    }
    LayoutEntry& entry = index.entries.try_emplace(*digest, LayoutEntry{.row = index.entries.size()}).first->second;
    entry.media_type = json_string(row, "mediaType");
    const Json& annotations = json_member(row, "annotations");
    if (const auto home = oci::home_namespace_in(annotations)) index.homes.emplace(*digest, *home);
    const std::string pushed = json_string(annotations, oci::push_time_annotation);
    entry.add_time(std::nullopt, pushed);
    const std::string name = name_of(row);
    if (name.empty()) continue;
    entry.named = true;
    const auto tag = tag_in_name(name);
    const std::string what = "the name \"" + name + "\" of " + digest->text();
    if (!tag) index.problems.push_back(what + " has no valid tag");
    if (!tag || !*tag) continue;
    const auto [first, is_new] = taken.emplace(**tag, *digest);
    if (is_new) entry.tags.push_back(**tag);
    entry.add_time(*tag, pushed);
    if (first->second != *digest) index.problems.push_back(what + " has the same tag as " + first->second.text());
  }
  return index;
}

std::string guess_media_type(std::string_view body) {
  const auto json = parse_json(body);
  if (!json.is_object()) return {};
  if (auto type = json_string(json, "mediaType"); !type.empty()) return type;
  return std::string(json.contains("manifests") ? oci::media_type::image_index : oci::media_type::image_manifest);
}

}  // namespace hansa::importer
