#include "extensions/mirror/images/attachments.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "base/json.h"

namespace hansa::mirror {
namespace {

constexpr std::size_t max_untyped_referrers = 32;  // That are read to find a signature.

std::string nested_text(const Json& entry, const char* object, const char* name) {
  const auto found = entry.find(object);
  return found != entry.end() && found->is_object() ? json_string(*found, name) : "";
}

}  // namespace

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

io::Task<Result<bool>> is_signed(MirroredRepository target, oci::Digest digest) {
  const auto referrers = co_await target.client().list_referrers(target.source, digest);
  if (!referrers && referrers.error().code != ErrorCode::not_found) co_return referrers.error();
  std::vector<upstream::ListedReferrer> listed = referrers.value_or(std::vector<upstream::ListedReferrer>());
  if (std::ranges::any_of(listed, oci::is_signature_type, &upstream::ListedReferrer::artifact_type)) co_return true;
  std::erase_if(listed, std::not_fn(lacks_type));
  const bool all_examined = listed.size() <= max_untyped_referrers;
  listed.resize(std::min(listed.size(), max_untyped_referrers));
  for (const upstream::ListedReferrer& entry : listed) {
    const auto fetched = co_await target.client().get_manifest(target.source, entry.descriptor.digest);
    if (!fetched && fetched.error().code == ErrorCode::not_found) continue;
    if (!fetched) co_return fetched.error();
    const auto document = co_await parse_document(entry.descriptor.digest, fetched->media_type, fetched->body);
    if (document && oci::is_signature_type(document->manifest->artifact_type)) co_return true;
  }
  const auto tag = oci::attachment_tag(digest, oci::signature_suffix);
  if (tag) {
    const auto legacy = co_await target.client().resolve(target.source, *tag);
    if (legacy) co_return true;
    if (legacy.error().code != ErrorCode::not_found) co_return legacy.error();
  }
  if (all_examined) co_return false;
  co_return make_error(ErrorCode::too_large, Subject::manifest,
                       fmt::format("cannot tell whether {} is signed, because the upstream lists more than {} of its "
                                   "referrers without a type; delete some there, or turn off onlySigned",
                                   digest.text(), max_untyped_referrers));
}

}  // namespace hansa::mirror
