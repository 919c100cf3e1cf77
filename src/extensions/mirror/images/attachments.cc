#include "extensions/mirror/images/attachments.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "base/json.h"

namespace hansa::mirror {
namespace {

std::string nested_text(const Json& entry, const char* object, const char* name) {
  const auto found = entry.find(object);
  return found != entry.end() && found->is_object() ? json_string(*found, name) : "";
}

bool is_signature_type(std::string_view type) {
  return type == "application/vnd.cncf.notary.signature" || type == "application/vnd.dev.cosign.artifact.sig.v1+json" ||
         type.starts_with("application/vnd.dev.sigstore.bundle");
}

}  // namespace

std::optional<oci::Tag> cosign_tag(const oci::Digest& subject, std::string_view suffix) {
  auto tag = oci::Tag::parse(std::string(to_string(subject.algorithm())) + "-" + subject.hex() + std::string(suffix));
  return tag ? std::optional(*std::move(tag)) : std::nullopt;
}

bool is_attachment_tag(const oci::Tag& tag) {
  std::string name = tag.text().substr(0, tag.text().find('.'));
  std::ranges::replace(name, '-', ':');
  return oci::Digest::parse(name).has_value();
}

std::vector<oci::Digest> selected_children(const Document& index, const PlatformFilter& platforms) {
  const auto json = parse_json(*index.body);
  if (!json.is_object()) return {};
  std::set<std::string> selected;
  std::map<std::string, std::string> attested;
  for (const auto& entry : json.value("manifests", Json::array())) {
    if (!entry.is_object()) continue;
    const std::string digest = json_string(entry, "digest");
    const Platform platform{nested_text(entry, "platform", "os"), nested_text(entry, "platform", "architecture"),
                            nested_text(entry, "platform", "variant"), nested_text(entry, "platform", "os.version")};
    const auto kind = oci::manifest_kind(json_string(entry, "mediaType"));
    const bool nested = kind && *kind == oci::ManifestKind::index && platform == Platform{};
    if (nested || platforms.selects(platform)) selected.insert(digest);
    attested[digest] = nested_text(entry, "annotations", "vnd.docker.reference.digest");
  }
  std::vector<oci::Digest> children;
  for (const oci::Descriptor& child : index.manifest->children) {
    const std::string digest = child.digest.text();
    if (selected.contains(digest) || selected.contains(attested[digest])) children.push_back(child.digest);
  }
  return children;
}

io::Task<Result<bool>> is_signed(Target target, oci::Digest digest) {
  const auto referrers = co_await target.client().list_referrers(target.source, digest);
  if (!referrers && referrers.error().code != ErrorCode::not_found) co_return referrers.error();
  if (referrers && std::ranges::any_of(*referrers, is_signature_type, &upstream::ListedReferrer::artifact_type)) {
    co_return true;
  }
  const auto tag = cosign_tag(digest, cosign_suffixes.front());
  if (!tag) co_return false;
  const auto legacy = co_await target.client().resolve(target.source, *tag);
  if (!legacy && legacy.error().code != ErrorCode::not_found) co_return legacy.error();
  co_return legacy.has_value();
}

}  // namespace hansa::mirror
