#include "extensions/migrate/importer/bundle.h"

#include <set>
#include <utility>

#include "extensions/migrate/importer/docker_archive.h"
#include "extensions/migrate/layout/importer.h"

namespace hansa::importer {
namespace {

struct ListedImages {
  std::set<std::string> configurations;  // Their paths.
  bool is_complete = true;               // False if a manifest is damaged, which the import reports later.
};

// Fills the graph of the bundle.
io::Task<ListedImages> walk_bundle(SourceTree& tree, Bundle& bundle) {
  ListedImages listed;
  std::vector<oci::Descriptor> pending;
  for (const Json& entry : json_member(bundle.index, "manifests")) {
    const auto digest = oci::Digest::parse(json_string(entry, "digest"));
    if (digest) pending.push_back({json_string(entry, "mediaType"), *digest});
  }
  for (std::set<oci::Digest> visited; !pending.empty();) {
    const oci::Descriptor next = std::move(pending.back());
    pending.pop_back();
    if (!visited.insert(next.digest).second) continue;
    const auto read = co_await bundle.files.read_manifest(tree, next.digest);
    if (!read && read.error().code == ErrorCode::not_found) continue;
    const std::string body = read.value_or("");
    const auto manifest =
        oci::parse_manifest(next.media_type.empty() ? guess_media_type(body) : next.media_type, as_bytes(body));
    if (!manifest) {
      listed.is_complete = false;
      continue;
    }
    ManifestLinks& links = bundle.graph[next.digest];
    if (manifest->subject) links.subject = manifest->subject->digest;
    if (manifest->config) listed.configurations.insert(bundle.files.path_of(manifest->config->digest));
    for (const oci::Descriptor& child : manifest->children) {
      links.children.push_back(child.digest);
      pending.push_back(child);
    }
  }
  co_return listed;
}

// `skopeo sync --scoped` writes HOST/PATH:TAG below a directory, whose name may precede the host in an archive.
std::string name_in_label(const std::string& label) {
  if (!label.contains(':')) return {};
  if (label.contains('@') && !label.contains('/')) return "localhost/" + label;  // Otherwise it would read as a tag.
  const std::size_t host = label.find_first_of(".:");
  return host < label.rfind('/') ? label.substr(label.rfind('/', host) + 1) : label;
}

io::Task<Result<void>> add_skopeo_directory(SourceTree& tree, Bundle& bundle, std::string manifest, std::string label) {
  LayoutFiles& files = bundle.files;
  const oci::Digest root = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(manifest));
  files.paths.emplace(root, files.directory + "manifest.json");
  bundle.add_entry(root, name_in_label(label));
  const SourceTree::Visit visit = [&](const SourceTree::File& file) {
    const std::string name = file.path.substr(files.directory.size());
    if (name.contains('/')) return;
    if (name.contains("signature-")) {
      bundle.problems.push_back(name + ": only skopeo can store this kind of signature; push the image with skopeo, " +
                                "or export it with --remove-signatures");
    } else if (const auto digest = oci::Digest::parse("sha256:" + name.substr(0, name.find(".manifest.json")))) {
      files.paths.emplace(*digest, file.path);
    }
  };
  co_return co_await tree.list(files.directory, visit);
}

}  // namespace

std::string LayoutFiles::path_of(const oci::Digest& digest) const {
  if (paths.contains(digest)) return paths.at(digest);
  return directory + "blobs/" + std::string(to_string(digest.algorithm())) + "/" + digest.hex();
}

io::Task<Result<std::string>> LayoutFiles::read_manifest(SourceTree& tree, oci::Digest digest) const {
  if (manifests.contains(digest)) co_return manifests.at(digest);
  HANSA_CO_TRY(auto body, co_await tree.read(path_of(digest), oci::max_manifest_size));
  co_return co_await verified_manifest(std::move(body), digest, tree.location(path_of(digest)));
}

void Bundle::add_entry(const oci::Digest& digest, const std::string& name) {
  index["manifests"].push_back({{"digest", digest.text()}, {"annotations", {{name_annotation, name}}}});
}

io::Task<Result<Bundle>> read_bundle(SourceTree& tree, std::string directory, std::string label,
                                     ImportProgress& progress) {
  Bundle bundle{.files = {directory}};
  ListedImages listed;
  const bool has_index = co_await tree.has(directory + "index.json");
  if (has_index) {
    HANSA_CO_TRY(const std::string text, co_await tree.read(directory + "index.json", max_index_file));
    HANSA_CO_TRY(bundle.index, parse_index_file(text));
    if (is_hansa_export(bundle.index)) co_return bundle;  // It is one repository, so its plan needs no graph.
    listed = co_await walk_bundle(tree, bundle);
  }
  const auto text = co_await tree.read(directory + "manifest.json", max_index_file);
  if (!text && !has_index) co_return text.error();
  const Json images = parse_json(text.value_or(""));
  if (images.is_array() && listed.is_complete) {
    // Docker 25 lists an image that was saved by its id only here.
    DockerArchive archive(tree, bundle, progress);
    for (const Json& image : images) {
      if (!listed.configurations.contains(directory + json_string(image, "Config"))) co_await archive.add(image);
    }
  } else if (!has_index) {
    if (!images.is_object()) co_return make_error(ErrorCode::invalid, "manifest.json: is not valid JSON");
    HANSA_CO_RETURN_IF_ERROR(co_await add_skopeo_directory(tree, bundle, *text, std::move(label)));
  }
  co_return bundle;
}

}  // namespace hansa::importer
