#include "extensions/search/content.h"

#include <simdjson.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <initializer_list>
#include <utility>

#include "base/oci/manifest.h"
#include "base/strings.h"

#include <absl/time/time.h>

namespace hansa::search {
namespace {

// A JSON value, or the error that stands for a missing one.
using JsonValue = simdjson::simdjson_result<simdjson::dom::element>;

constexpr std::string_view docker_config_type = "application/vnd.docker.container.image.v1+json";
constexpr std::string_view helm_config_type = "application/vnd.cncf.helm.config.v1+json";
constexpr std::string_view modelpack_config_type = "application/vnd.cncf.model.config.v1+json";

// The OCI annotation of a field, and its predecessor in the label schema (image-spec, annotations.md).
struct WellKnown {
  std::string Description::* field;
  std::string_view key;
  std::string_view old_key;
};
constexpr std::array well_known = {
    WellKnown{&Description::title, "org.opencontainers.image.title", "org.label-schema.name"},
    WellKnown{&Description::description, "org.opencontainers.image.description", "org.label-schema.description"},
    WellKnown{&Description::licenses, "org.opencontainers.image.licenses", "org.label-schema.license"},
    WellKnown{&Description::labels, "org.label-schema.labels", "org.label-schema.labels"},
    WellKnown{&Description::source, "org.opencontainers.image.source", "org.label-schema.vcs-url"},
    WellKnown{&Description::documentation, "org.opencontainers.image.documentation", "org.label-schema.usage"},
    WellKnown{&Description::vendor, "org.opencontainers.image.vendor", "org.label-schema.vendor"},
    WellKnown{&Description::authors, "org.opencontainers.image.authors", "org.opencontainers.image.authors"},
};

// Cuts valid UTF-8 between two characters.
std::string cut(std::string_view text, std::size_t limit) {
  if (text.size() <= limit) return std::string(text);
  while (limit > 0 && (static_cast<unsigned char>(text[limit]) & 0xc0) == 0x80) --limit;
  return std::string(text.substr(0, limit)) + cut_mark;
}

std::string text_of(const JsonValue& value, std::size_t limit = max_name_bytes) {
  std::string_view text;
  return value.get(text) == simdjson::SUCCESS ? cut(text, limit) : std::string();
}

template <class Visit>
void for_each_item(const JsonValue& value, Visit visit) {
  simdjson::dom::array items;
  if (value.get(items) != simdjson::SUCCESS) return;
  for (simdjson::dom::element item : items) visit(item);
}

TextMap text_map_of(const JsonValue& value) {
  constexpr std::size_t entry_overhead = 64;  // Also limits the number of entries.
  TextMap map;
  simdjson::dom::object members;
  if (value.get(members) != simdjson::SUCCESS) return map;
  std::size_t bytes = 0;
  for (const auto [key, member] : members) {
    std::string_view text;
    if (member.get(text) != simdjson::SUCCESS) continue;
    bytes += std::min(key.size(), max_name_bytes) + std::min(text.size(), max_value_bytes) + entry_overhead;
    if (bytes > max_section_bytes) {
      map.emplace(cut_mark, "");
      break;
    }
    map.insert_or_assign(cut(key, max_name_bytes), cut(text, max_value_bytes));
  }
  return map;
}

std::string value_of(const TextMap& map, std::string_view key, std::string_view old_key) {
  for (const std::string_view name : {key, old_key}) {
    const auto found = map.find(std::string(name));
    if (found != map.end() && !found->second.empty()) return found->second;
  }
  return {};
}

Description description_of(const TextMap& map) {
  Description description;
  for (const WellKnown& known : well_known) description.*known.field = value_of(map, known.key, known.old_key);
  return description;
}

Instant creation_of(const TextMap& map) {
  return parse_time(value_of(map, "org.opencontainers.image.created", "org.label-schema.build-date"));
}

Platform platform_of(const JsonValue& value) {
  Platform platform{text_of(value["os"], max_platform_bytes), text_of(value["architecture"], max_platform_bytes)};
  const std::string variant = text_of(value["variant"], max_platform_bytes);
  if (!variant.empty()) platform.arch = cut(platform.arch + "/" + variant, max_platform_bytes);
  return platform;
}

Layer layer_of(const JsonValue& descriptor) {
  std::uint64_t size = 0;
  if (descriptor["size"].get(size) != simdjson::SUCCESS) size = 0;
  return {.digest = text_of(descriptor["digest"]),
          .size = size,
          .media_type = text_of(descriptor["mediaType"]),
          .title = text_of(descriptor["annotations"]["org.opencontainers.image.title"])};
}

std::vector<BuildStep> history_of(const JsonValue& value) {
  std::vector<BuildStep> history;
  std::size_t bytes_left = max_section_bytes;
  const auto take = [&bytes_left](const JsonValue& field) {
    std::string text = text_of(field, std::min(bytes_left, max_value_bytes));
    bytes_left -= std::min(bytes_left, text.size());
    return text;
  };
  for_each_item(value, [&](simdjson::dom::element step) {
    if (history.size() == max_build_steps) {
      history.push_back({.created = {}, .created_by = cut_mark, .author = {}, .comment = {}, .empty_layer = true});
    }
    if (history.size() > max_build_steps) return;
    bool empty_layer = false;
    if (step["empty_layer"].get(empty_layer) != simdjson::SUCCESS) empty_layer = false;
    history.push_back({.created = to_timestamp(parse_time(text_of(step["created"]))),
                       .created_by = take(step["created_by"]),
                       .author = take(step["author"]),
                       .comment = take(step["comment"]),
                       .empty_layer = empty_layer});
  });
  return history;
}

std::string bounded_json(const JsonValue& value) {
  simdjson::dom::object object;
  if (value.get(object) != simdjson::SUCCESS) return {};
  std::string text = simdjson::minify(object);
  return text.size() <= max_section_bytes ? text : std::string();
}

// The result refers to `parser`.
JsonValue parse_document(simdjson::dom::parser& parser, std::string_view text) {
  if (const auto error = parser.allocate(text.size(), oci::max_json_depth)) return error;
  return parser.parse(simdjson::padded_string(text).data(), text.size(), /*realloc_if_needed=*/false);
}

bool contains_any(std::string_view text, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(words, [text](std::string_view word) { return text.contains(word); });
}

bool is_image_config(std::string_view type) {
  return type == oci::media_type::image_config || type == docker_config_type;
}

// A Sigstore bundle is an attestation, not a signature, if it names another predicate.
SigningTool signing_tool_of(const ManifestFields& fields) {
  const std::string& type = fields.artifact_type;
  if (fields.is_index) return SigningTool::none;
  if (type == "application/vnd.cncf.notary.signature") return SigningTool::notation;
  if (type == "application/vnd.dev.cosign.artifact.sig.v1+json") return SigningTool::cosign;
  if (type != "application/vnd.dev.sigstore.bundle.v0.3+json") return SigningTool::none;
  const auto predicate = fields.annotations.find("dev.sigstore.bundle.predicateType");
  const bool signs =
      predicate == fields.annotations.end() || predicate->second == "https://sigstore.dev/cosign/sign/v1";
  return signs ? SigningTool::cosign : SigningTool::none;
}

// The type is empty if only the record of the manifest is known.
bool may_be_file_system(const Layer& layer) {
  return layer.media_type.empty() || contains_any(layer.media_type, {"tar", ".image.layer.", "erofs", "squashfs"});
}

// Cosign, BuildKit, ollama and python-dxf give their artifacts the configuration of an image, so only the layers reveal
// them. The pusher chooses all these types, so the result is for display, and no policy may rely on it.
Kind kind_of(const ManifestFields& fields) {
  if (fields.is_build_cache) return Kind::build_cache;
  const std::string layer_type = fields.layers.empty() ? std::string() : fields.layers.front().media_type;
  if (signing_tool_of(fields) != SigningTool::none || layer_type.contains("cosign.simplesigning")) {
    return Kind::signature;
  }
  if (fields.artifact_type == helm_config_type || fields.config.media_type == helm_config_type) return Kind::helm_chart;
  if (contains_any(fields.artifact_type + " " + layer_type, {"spdx", "cyclonedx", "syft", "sbom"})) return Kind::sbom;
  if (fields.is_index) return fields.artifact_type.empty() ? Kind::index : Kind::other;
  const bool is_artifact = !fields.layers.empty() && std::ranges::none_of(fields.layers, may_be_file_system);
  return is_image_config(fields.artifact_type) && !is_artifact ? Kind::image : Kind::other;
}

void add_image_config(const JsonValue& root, Content& content) {
  Extras& extras = content.extras;
  extras.labels = text_map_of(root["config"]["Labels"]);
  extras.history = history_of(root["history"]);
  extras.configuration = bounded_json(root["config"]);
  fill_description(content.summary.description, description_of(extras.labels));
  content.summary.author = text_of(root["author"], max_value_bytes);
  Outline& outline = content.outline;
  outline.platform = platform_of(root);
  if (outline.annotated == unknown_time) outline.annotated = creation_of(extras.labels);
  outline.built = parse_time(text_of(root["created"]));
  if (outline.built == unknown_time && !extras.history.empty() && extras.history.back().created) {
    outline.built = extras.history.back().created->time_since_epoch().count();
  }
}

std::string joined_texts_of(const JsonValue& value) {
  std::string joined;
  for_each_item(value, [&joined](simdjson::dom::element item) {
    std::string_view text;
    if (item.get(text) == simdjson::SUCCESS) strings::append_item(joined, ", ", text);
  });
  return cut(joined, max_value_bytes);
}

// Reads the "descriptor" of a model (ModelPack, docs/config.md). Annotations win, as they do over an image's labels.
void add_model_descriptor(const JsonValue& descriptor, Content& content) {
  Description found;
  found.title = text_of(descriptor["title"], max_value_bytes);
  if (found.title.empty()) found.title = text_of(descriptor["name"], max_value_bytes);
  found.description = text_of(descriptor["description"], max_value_bytes);
  found.licenses = joined_texts_of(descriptor["licenses"]);
  found.source = text_of(descriptor["sourceURL"], max_value_bytes);
  found.documentation = text_of(descriptor["docURL"], max_value_bytes);
  found.vendor = text_of(descriptor["vendor"], max_value_bytes);
  found.authors = joined_texts_of(descriptor["authors"]);
  fill_description(content.summary.description, found);
  Outline& outline = content.outline;
  outline.vendor = cut(content.summary.description.vendor, max_name_bytes);
  if (outline.annotated == unknown_time) outline.annotated = parse_time(text_of(descriptor["createdAt"]));
}

// Returns true if `text` has a digit wherever `shape` has a zero, and equals it elsewhere.
bool has_shape(std::string_view text, std::string_view shape) {
  return std::ranges::equal(text, shape, [](char c, char s) { return s == '0' ? c >= '0' && c <= '9' : c == s; });
}

}  // namespace

Timestamp to_timestamp(Instant time) {
  return time == unknown_time ? Timestamp() : io::WallTime(io::Duration(time));
}

Instant from_milliseconds(std::int64_t milliseconds) {
  constexpr std::int64_t factor = 1'000'000;
  return milliseconds > 0 && milliseconds < std::numeric_limits<Instant>::max() / factor ? milliseconds * factor
                                                                                         : unknown_time;
}

Instant parse_time(std::string_view text) {
  // Abseil accepts more than Go does, such as short fields, a leap second and an offset without minutes.
  constexpr std::string_view shape = "0000-00-00T00:00:00";
  if (!has_shape(text.substr(0, shape.size()), shape) || text.substr(shape.size() - 2).starts_with('6'))
    return unknown_time;
  const std::string_view zone = text.substr(std::min(text.find_first_not_of(".0123456789", shape.size()), text.size()));
  if (zone != "Z" && !has_shape(zone, "+00:00") && !has_shape(zone, "-00:00")) return unknown_time;
  if (const std::string_view year = text.substr(0, 4); year < "1700" || year > "2200") return unknown_time;
  absl::Time time;
  return absl::ParseTime(absl::RFC3339_full, std::string(text), &time, nullptr) ? absl::ToUnixNanos(time)
                                                                                : unknown_time;
}

Fingerprint fingerprint_of(std::string_view digest) {
  std::array<char, 2 * sizeof(Fingerprint)> digits{};
  digits.fill('0');
  digest.substr(digest.find(':') + 1).copy(digits.data(), digits.size());  // Without a colon, this starts at 0.
  Fingerprint fingerprint = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), fingerprint, 16);
  return fingerprint;
}

void read_manifest_body(std::string_view body, ManifestFields& fields) {
  simdjson::dom::parser parser;
  const JsonValue root = parse_document(parser, body);
  if (!root.is_object()) return;
  fields.annotations = text_map_of(root["annotations"]);
  fields.layers.clear();
  fields.children.clear();
  for_each_item(root[fields.is_index ? "manifests" : "layers"], [&fields](simdjson::dom::element item) {
    if (fields.layers.size() + fields.children.size() == oci::max_references) return;
    Layer descriptor = layer_of(JsonValue(simdjson::dom::element(item)));
    if (!fields.is_index || fields.is_build_cache) {
      fields.layers.push_back(std::move(descriptor));
    } else if (oci::manifest_kind(descriptor.media_type)) {  // An index may also list blobs.
      // SOCI's tables for lazy loading name the platform of the image that they describe.
      const bool is_soci = text_of(item["artifactType"]).starts_with("application/vnd.amazon.soci.index.");
      fields.children.push_back(
          {.digest = std::move(descriptor.digest), .platform = is_soci ? Platform() : platform_of(item["platform"])});
    }
  });
}

Content describe_manifest(ManifestFields fields) {
  Content content;
  Outline& outline = content.outline;
  Summary& summary = content.summary;
  outline.is_index = fields.is_index && !fields.is_build_cache;  // A cache has layers in either form.
  outline.kind = kind_of(fields);
  outline.size = fields.size;
  if (!fields.subject.empty()) outline.signs_subject = signing_tool_of(fields);
  outline.subject = std::move(fields.subject);
  outline.annotated = creation_of(fields.annotations);
  outline.children = std::move(fields.children);
  summary.description = description_of(fields.annotations);
  if (!outline.is_index) {
    outline.vendor = cut(summary.description.vendor, max_name_bytes);
    outline.blobs.push_back({fingerprint_of(fields.config.digest), fields.config.size});
    for (const Layer& layer : fields.layers) outline.blobs.push_back({fingerprint_of(layer.digest), layer.size});
  }
  const std::string& config_type = fields.config.media_type;
  if (is_image_config(config_type) || config_type == helm_config_type || config_type == modelpack_config_type) {
    summary.config_state = fields.config.size <= max_config_bytes ? ConfigState::pending : ConfigState::invalid;
  }
  const bool is_ollama = !fields.layers.empty() && fields.layers.front().media_type.contains("ollama");
  summary.artifact_type = cut(is_ollama ? fields.layers.front().media_type : fields.artifact_type, max_name_bytes);
  summary.config = std::move(fields.config);
  summary.layers = std::move(fields.layers);
  content.extras.annotations = std::move(fields.annotations);
  return content;
}

void add_config(std::string_view blob, Content& content) {
  simdjson::dom::parser parser;
  const JsonValue root = parse_document(parser, blob);
  content.summary.config_state = root.is_object() ? ConfigState::read : ConfigState::invalid;
  if (!root.is_object()) return;
  if (content.summary.config.media_type == helm_config_type) {
    content.extras.configuration = bounded_json(root);
  } else if (content.summary.config.media_type == modelpack_config_type) {
    add_model_descriptor(root["descriptor"], content);
  } else {
    add_image_config(root, content);
  }
}

void fill_description(Description& description, const Description& fallback) {
  for (const WellKnown& known : well_known) {
    if ((description.*known.field).empty()) description.*known.field = fallback.*known.field;
  }
}

}  // namespace hansa::search
