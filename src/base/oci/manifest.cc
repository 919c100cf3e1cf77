#include "base/oci/manifest.h"

#include <fmt/core.h>

#include <simdjson.h>

#include <algorithm>
#include <array>

#include "base/json.h"
#include "base/strings.h"

namespace hansa::oci {

std::size_t size_of(const Annotations& annotations) {
  std::size_t bytes = 0;
  for (const auto& [key, value] : annotations) bytes += key.size() + value.size();
  return bytes;
}

namespace {

using simdjson::dom::array;
using simdjson::dom::element;
using simdjson::dom::object;

Error invalid_manifest(std::string message) {
  return make_error(ErrorCode::invalid, Subject::manifest, "the manifest is not valid: " + std::move(message));
}

// Returns true for the non-distributable layer types of the image-spec and of Docker.
bool is_foreign_layer(std::string_view type) {
  constexpr std::array<std::string_view, 5> types = {
      "application/vnd.oci.image.layer.nondistributable.v1.tar",
      "application/vnd.oci.image.layer.nondistributable.v1.tar+gzip",
      "application/vnd.oci.image.layer.nondistributable.v1.tar+zstd",
      "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip",
      "application/vnd.docker.image.rootfs.foreign.diff.tar",
  };
  return std::ranges::find(types, type) != types.end();
}

static_assert(max_json_depth <= JsonLimits{}.depth && max_manifest_size <= JsonLimits{}.values,
              "parse_json() must accept every stored manifest");

// Checks the depth and rejects duplicate keys, which different parsers could resolve differently.
Result<void> check_structure(const element& value, std::size_t depth) {
  if (depth > max_json_depth) {
    return invalid_manifest(fmt::format("it is nested deeper than {} levels", max_json_depth));
  }
  if (value.is_array()) {
    for (const element item : array(value)) HANSA_RETURN_IF_ERROR(check_structure(item, depth + 1));
    return {};
  }
  if (!value.is_object()) return {};
  const object members(value);
  std::vector<std::string_view> keys;
  for (const auto& member : members) {
    keys.push_back(member.key);
    HANSA_RETURN_IF_ERROR(check_structure(member.value, depth + 1));
  }
  std::ranges::sort(keys);
  const auto duplicate = std::ranges::adjacent_find(keys);
  if (duplicate != keys.end())
    return invalid_manifest("the key \"" + std::string(duplicate->substr(0, 160)) + "\" occurs twice");
  return {};
}

// Returns true if Go's encoding/json, which uses Unicode case folding, matches `key` to the field `name`. `name` must
// not contain 'k', because the Kelvin sign is not handled.
bool folds_to(std::string_view key, std::string_view name) {
  constexpr std::string_view long_s = "\u017f";
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  for (const char letter : name) {
    const bool is_long = lower(letter) == 's' && key.starts_with(long_s);
    if (!is_long && (key.empty() || lower(key.front()) != lower(letter))) return false;
    key.remove_prefix(is_long ? long_s.size() : 1);
  }
  return key.empty();
}

// Rejects keys that differ from a known key only in case. Most clients are written in Go and treat "Layers" as
// "layers", so they would pull references that the registry never checked.
Result<void> check_spelling(const object& from, std::initializer_list<std::string_view> names, std::string_view where) {
  for (const auto& member : from) {
    for (const std::string_view name : names) {
      if (member.key == name || !folds_to(member.key, name)) continue;
      return invalid_manifest(std::string(where) + " has the key \"" + std::string(member.key) +
                              "\", which some clients treat as \"" + std::string(name) +
                              "\"; use that exact spelling, once");
    }
  }
  return {};
}

// Returns the member, or nullopt if it is absent or null.
std::optional<element> find_member(const object& from, std::string_view key) {
  element value;
  if (from.at_key(key).get(value) != simdjson::SUCCESS || value.is_null()) return std::nullopt;
  return value;
}

// Returns an optional string member, or an empty string if it is absent.
Result<std::string> text_of(const object& from, std::string_view key, std::string_view where) {
  const auto value = find_member(from, key);
  if (!value) return std::string();
  std::string_view text;
  if (value->get(text) != simdjson::SUCCESS) {
    return invalid_manifest(std::string(where) + std::string(key) + " must be a string");
  }
  return std::string(text);
}

// Accepts type/subtype, each a restricted name (RFC 6838, 4.2), as the image-spec requires. Also accepts parameters
// ("text/plain; charset=utf-8"), which the image-spec does not define but podman's artifacts and older attestations
// use. The check must be strict, because these values are served as the Content-Type of blobs.
bool is_media_type(std::string_view text) {
  constexpr std::size_t max_name = 127;
  constexpr std::size_t max_parameters = 255;
  const auto parameters = text.substr(std::min(text.find(';'), text.size()));
  if (parameters.size() > max_parameters) return false;
  if (!std::ranges::all_of(parameters, [](char c) { return c >= ' ' && c <= '~'; })) return false;
  text.remove_suffix(parameters.size());
  const auto is_name = [](std::string_view name) {
    const auto is_alnum = [](char c) {
      return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    };
    constexpr std::string_view signs = "!#$&-^_.+";
    const auto fits = [&](char c) { return is_alnum(c) || signs.find(c) != std::string_view::npos; };
    return !name.empty() && name.size() <= max_name && is_alnum(name.front()) && std::ranges::all_of(name, fits);
  };
  const std::size_t slash = text.find('/');
  return slash != std::string_view::npos && is_name(text.substr(0, slash)) && is_name(text.substr(slash + 1));
}

// Returns true for text that may stand in for a media type, such as "sbom". It is never sent as a header.
bool is_type_label(std::string_view text) {
  constexpr std::size_t max_label = 255;
  return text.size() <= max_label && std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

// An entry of an index needs a proper media type, which tells whether it is a manifest. Elsewhere the type only becomes
// the Content-Type of a blob.
enum class TypeRule : std::uint8_t { required, optional };

Result<Descriptor> descriptor_of(const element& value, const std::string& where, TypeRule rule = TypeRule::optional) {
  object members;
  if (value.get(members) != simdjson::SUCCESS) return invalid_manifest(where + " must be an object (a descriptor)");
  HANSA_RETURN_IF_ERROR(check_spelling(members, {"mediaType", "digest", "size"}, where));
  Descriptor descriptor;
  HANSA_TRY(descriptor.media_type, text_of(members, "mediaType", where + "."));
  if (!is_media_type(descriptor.media_type)) {
    if (rule == TypeRule::required || !is_type_label(descriptor.media_type)) {
      return invalid_manifest(where + ".mediaType is missing or not of the form type/subtype");
    }
    descriptor.media_type = media_type::octet_stream;
  }
  HANSA_TRY(const std::string digest, text_of(members, "digest", where + "."));
  if (digest.empty()) return invalid_manifest(where + ".digest is missing");
  auto parsed = Digest::parse(digest);
  if (!parsed) return invalid_manifest(where + ".digest: " + parsed.error().message);
  descriptor.digest = *parsed;
  const auto size = find_member(members, "size");
  // Docker's libraries omit a size of 0.
  if (size && size->get(descriptor.size) != simdjson::SUCCESS) {
    return invalid_manifest(where + ".size must be a whole number, not negative");
  }
  return descriptor;
}

Result<std::vector<Descriptor>> descriptors_of(const object& from, const std::string& key, TypeRule rule) {
  const auto value = find_member(from, key);
  if (!value) return std::vector<Descriptor>{};  // Go programs omit an empty list or encode it as null.
  array items;
  if (value->get(items) != simdjson::SUCCESS) return invalid_manifest(key + " must be a list");
  std::vector<Descriptor> out;
  for (const element item : items) {
    if (out.size() == max_references) {
      return invalid_manifest(fmt::format("{} has more than {} entries", key, max_references));
    }
    HANSA_TRY(Descriptor descriptor, descriptor_of(item, fmt::format("{}[{}]", key, out.size()), rule));
    out.push_back(std::move(descriptor));
  }
  return out;
}

Result<Annotations> annotations_of(const object& from) {
  Annotations out;
  const auto value = find_member(from, "annotations");
  if (!value) return out;
  object members;
  if (value->get(members) != simdjson::SUCCESS) return invalid_manifest("annotations must be an object");
  for (const auto& member : members) {
    std::string_view text;
    if (!member.value.is_null() && member.value.get(text) != simdjson::SUCCESS) {
      return invalid_manifest("annotations[\"" + std::string(member.key.substr(0, 160)) + "\"] must be a string");
    }
    out.emplace(member.key, text);
  }
  return out;
}

Result<void> parse_image(const object& body, Manifest& manifest) {
  if (find_member(body, "manifests"))
    return invalid_manifest("it has manifests, but was pushed as an image, which has layers");
  const auto config = find_member(body, "config");
  if (!config) return invalid_manifest("config is missing");
  HANSA_TRY(manifest.config, descriptor_of(*config, "config"));
  HANSA_TRY(auto layers, descriptors_of(body, "layers", TypeRule::optional));
  if (layers.size() + 1 > max_references) {
    return invalid_manifest(fmt::format("config and layers are more than {} references", max_references));
  }
  manifest.blobs.reserve(layers.size() + 1);
  manifest.blobs.push_back(*manifest.config);
  for (auto& layer : layers) {
    (is_foreign_layer(layer.media_type) ? manifest.foreign : manifest.blobs).push_back(std::move(layer));
  }
  if (manifest.artifact_type.empty()) {
    HANSA_TRY(manifest.artifact_type, text_of(object(*config), "mediaType", "config."));
  }
  return {};
}

Result<void> parse_index(const object& body, Manifest& manifest) {
  if (find_member(body, "layers") || find_member(body, "config")) {
    return invalid_manifest("it has layers or config, but was pushed as an index, which has manifests");
  }
  HANSA_TRY(auto entries, descriptors_of(body, "manifests", TypeRule::required));
  for (auto& entry : entries) {
    // BuildKit stores its cache as an index that lists layers.
    (manifest_kind(entry.media_type) ? manifest.children : manifest.blobs).push_back(std::move(entry));
  }
  return {};
}

Result<void> check_top_level(const object& body, std::string_view type) {
  HANSA_RETURN_IF_ERROR(check_spelling(body, {"mediaType", "config", "layers", "manifests", "subject"}, "it"));
  const auto version = find_member(body, "schemaVersion");
  if (!version) return invalid_manifest("schemaVersion is missing; it must be 2");
  std::uint64_t number = 0;
  if (version->get(number) != simdjson::SUCCESS || number != 2) return invalid_manifest("schemaVersion must be 2");
  const auto own = find_member(body, "mediaType");
  std::string_view own_type;
  if (own && (own->get(own_type) != simdjson::SUCCESS || (!own_type.empty() && own_type != type))) {
    return invalid_manifest("its mediaType \"" + std::string(own_type.substr(0, 160)) +
                            "\" is not the Content-Type \"" + std::string(type) + "\" that it was pushed with");
  }
  return {};
}

Result<Manifest> parse_fields(ManifestKind kind, std::string_view type, const object& body) {
  HANSA_RETURN_IF_ERROR(check_top_level(body, type));
  Manifest manifest;
  manifest.kind = kind;
  manifest.media_type = type;
  const bool oci = type == media_type::image_manifest || type == media_type::image_index;
  if (oci) {
    // Docker's media types do not define these fields, so they are ignored there.
    HANSA_TRY(manifest.artifact_type, text_of(body, "artifactType", ""));
    if (!is_media_type(manifest.artifact_type) && !is_type_label(manifest.artifact_type)) {
      return invalid_manifest("artifactType is not of the form type/subtype");
    }
    if (const auto subject = find_member(body, "subject")) {
      HANSA_TRY(manifest.subject, descriptor_of(*subject, "subject"));
    }
    HANSA_TRY(manifest.annotations, annotations_of(body));
  }
  if (kind == ManifestKind::image) {
    HANSA_RETURN_IF_ERROR(parse_image(body, manifest));
  } else {
    HANSA_RETURN_IF_ERROR(parse_index(body, manifest));
  }
  return manifest;
}

}  // namespace

Result<ManifestKind> manifest_kind(std::string_view type) {
  if (type == media_type::image_manifest || type == media_type::docker_manifest) return ManifestKind::image;
  if (type == media_type::image_index || type == media_type::docker_list) return ManifestKind::index;
  std::string accepted;
  for (const auto known :
       {media_type::image_manifest, media_type::image_index, media_type::docker_manifest, media_type::docker_list}) {
    strings::append_item(accepted, ", ", known);
  }
  return make_error(ErrorCode::unsupported, Subject::media_type,
                    "a manifest of type \"" + std::string(type.substr(0, 160)) +
                        "\" is not accepted; send it with one of the Content-Types " + accepted);
}

Result<Manifest> parse_manifest(std::string_view type, ConstBytes body) {
  HANSA_TRY(const ManifestKind kind, manifest_kind(type));
  if (body.size() > max_manifest_size) {
    return make_error(
        ErrorCode::too_large, Subject::manifest,
        fmt::format("the manifest has {} bytes, more than the limit of {}", body.size(), max_manifest_size));
  }
  if (body.empty()) return invalid_manifest("the body is empty");
  const simdjson::padded_string text(as_text(body));
  simdjson::dom::parser parser;
  element root;
  if (const auto error = parser.parse(text).get(root); error != simdjson::SUCCESS) {
    return invalid_manifest("it is not JSON: " + std::string(simdjson::error_message(error)));
  }
  if (!root.is_object()) return invalid_manifest("it must be a JSON object");
  HANSA_RETURN_IF_ERROR(check_structure(root, 1));
  HANSA_TRY(Manifest manifest, parse_fields(kind, type, object(root)));
  manifest.size = body.size();
  return manifest;
}

}  // namespace hansa::oci
