#include "extensions/mirror/kinds/losses.h"

#include <fmt/core.h>

#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "catalog/query/mirrored.h"
#include "extensions/mirror/kinds/explain.h"
#include "extensions/mirror/on_demand/route.h"

namespace hansa::mirror::kinds {
namespace {

Result<std::string> describe_content(catalog::Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto state, view.repository_state(name));
  const catalog::RepositoryState content = state.value_or(catalog::RepositoryState());
  return fmt::format("its content (tags: {}, manifests: {})", content.tags, content.manifests);
}

// Appends a tag or the digest of each index in the next page that lists an absent manifest. Returns true at the end.
Result<bool> find_partial_images(catalog::Snapshot& view, const oci::RepositoryName& name,
                                 std::optional<oci::Digest>& after, std::vector<std::string>& found) {
  HANSA_TRY(const auto page, catalog::list_mirrored(view, name, after, catalog::records_per_scan_page));
  for (const catalog::MirroredManifest& manifest : page.manifests) {
    for (const oci::Digest& child : manifest.children) {
      HANSA_TRY(const auto stored, view.manifest(name, child));
      if (stored) continue;
      found.push_back(manifest.tags.empty() ? manifest.digest.text() : manifest.tags.front().text());
      break;
    }
  }
  after = page.next;
  return !after.has_value();
}

}  // namespace

Result<std::optional<oci::Tag>> first_scoped_tag(catalog::Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto tags, view.tag_details(name, scoped_tag_prefix, 1));
  if (tags.empty() || !tags.front().tag.text().starts_with(scoped_tag_prefix)) return std::nullopt;
  return std::optional(tags.front().tag);
}

Result<Losses> losses_of_dropping(catalog::Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const std::string content, describe_content(view, name));
  return Losses{content + " is deleted and cannot be restored; the upstream may no longer have it"};
}

Result<Losses> losses_of_caching(catalog::Snapshot& view, const oci::RepositoryName& name,
                                 const std::string& upstream) {
  HANSA_TRY(const std::string content, describe_content(view, name));
  return Losses{
      content + " may be evicted, even if " + upstream + " does not have it",
      "the images of " + upstream + " may replace its tags, also immutable ones, and no history keeps the old ones",
      "standbys remove their copy, and pushes are refused"};
}

io::Task<Result<Losses>> losses_of_hosting(catalog::Catalog& catalog, const oci::RepositoryName& name, bool is_polled) {
  Losses losses{
      is_polled
          ? "a polling rule then updates the tags that came from its upstream; images without a tag become garbage"
          : "its images count as your own and no longer follow the upstream; those without a tag become garbage"};
  std::vector<std::string> partial;
  std::optional<oci::Digest> after;
  auto step = [&] { return catalog.read(find_partial_images, name, after, partial); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::query, std::move(step)));
  if (!partial.empty() && !is_polled) {
    losses.push_back(
        fmt::format("these images lack platforms, which pulls will no longer fetch: {}; while the repository is a "
                    "cache, `hansa sync run {}:TAG` completes one",
                    list_names(std::move(partial)), name.text()));
  }
  HANSA_CO_TRY(const bool is_arriving, catalog.read(catalog::has_records, catalog::keys::incomplete_of(name)));
  if (is_arriving) losses.emplace_back("the images whose layers have not all arrived are removed, with their tags");
  HANSA_CO_TRY(const auto scoped, catalog.read(first_scoped_tag, name));
  if (scoped) losses.emplace_back("the tags that only containerd's ns parameter selects are removed");
  co_return losses;
}

}  // namespace hansa::mirror::kinds
