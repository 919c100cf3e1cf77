#include "extensions/migrate/importer/bundle.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "base/strings.h"
#include "base/tar/reader.h"
#include "extensions/migrate/importer/archive.h"
#include "extensions/migrate/layout/importer.h"

namespace hansa::importer {
namespace {

// DockerArchive makes the manifests that a docker-archive lacks. The archive's manifest.json has one entry for each
// image (Docker Image Specification 1.3, "Combined Image JSON + Filesystem Changeset Format"):
//
//   {"Config": PATH, "RepoTags": ["alpine:3"], "Layers": [PATH, ...]}
//
// The layers stay as they are, usually uncompressed, so the same image always gets the same digest.
//
// Thread safety: use it from one coroutine at a time.

class DockerArchive {
 public:
  // The references must outlive this object. `tree` is a directory or an archive.
  DockerArchive(SourceTree& tree, Bundle& bundle, ImportProgress& progress)
      : tree_(tree), bundle_(bundle), progress_(progress) {}

  // Adds the image of one entry to the bundle, or else a problem.
  io::Task<void> add(const Json& image);

 private:
  struct Layer {
    oci::Digest digest;
    std::uint64_t size = 0;
    tar::Compression compression = tar::Compression::none;
  };

  io::Task<Result<std::string>> make_manifest(const Json& image);
  // `content` is the digest of the uncompressed layer, according to the configuration.
  io::Task<Result<Layer>> add_layer(std::string path, oci::Digest content);
  Result<Layer> examine(const SourceFile& file, const oci::Digest& content);  // Blocks.
  std::string path_in_tree(const std::string& written) const;

  SourceTree& tree_;
  Bundle& bundle_;
  ImportProgress& progress_;
  std::map<oci::Digest, Layer> layers_;  // By their uncompressed content.
};

std::string layer_media_type(tar::Compression compression, bool is_oci) {
  const std::string plain =
      is_oci ? "application/vnd.oci.image.layer.v1.tar" : "application/vnd.docker.image.rootfs.diff.tar";
  if (compression == tar::Compression::none) return plain;
  return plain + (is_oci ? "+" : ".") + (compression == tar::Compression::gzip ? "gzip" : "zstd");
}

// The tools name a configuration "HEX.json", "sha256:HEX" or "blobs/sha256/HEX". Nothing else protects its content.
bool names_other_content(const std::string& path, const oci::Digest& actual) {
  const std::string name = path.substr(path.find_last_of("/:") + 1);
  const auto named = oci::Digest::parse("sha256:" + name.substr(0, name.find('.')));
  return named && *named != actual;
}

Json descriptor_json(const std::string& media_type, const oci::Digest& digest, std::uint64_t size) {
  return {{"mediaType", media_type}, {"digest", digest.text()}, {"size", size}};
}

io::Task<void> DockerArchive::add(const Json& image) {
  const std::vector<std::string> names = json_strings(image, "RepoTags");
  const auto body = co_await make_manifest(image);
  if (!body) {
    const std::string title = names.empty() ? json_string(image, "Config") : strings::join(names, ", ");
    bundle_.problems.push_back(title + ": " + body.error().message);
    co_return;
  }
  const oci::Digest digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(*body));
  bundle_.files.manifests.emplace(digest, *body);
  if (names.empty()) bundle_.add_entry(digest, "");
  for (const std::string& name : names) bundle_.add_entry(digest, name.contains('/') ? name : "docker.io/" + name);
}

// Normalising from the root keeps ".." inside the bundle.
std::string DockerArchive::path_in_tree(const std::string& written) const {
  return bundle_.files.directory + std::filesystem::path("/" + written).lexically_normal().relative_path().string();
}

io::Task<Result<std::string>> DockerArchive::make_manifest(const Json& image) {
  const std::string path = path_in_tree(json_string(image, "Config"));
  HANSA_CO_TRY(const std::string text, co_await tree_.read(path, max_index_file));
  const oci::Digest id = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text));
  const Json configuration = parse_json(text);
  const Json& rootfs = json_member(configuration, "rootfs");
  const std::vector<std::string> contents = json_strings(rootfs, "diff_ids");
  const std::vector<std::string> paths = json_strings(image, "Layers");
  if (names_other_content(path, id) || !rootfs.is_object() || contents.size() != paths.size()) {
    co_return make_error(ErrorCode::corrupt, "the configuration " + path + " is damaged, or lists other layers");
  }
  bundle_.files.paths.emplace(id, path);

  std::vector<Layer> layers;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    HANSA_CO_TRY(const oci::Digest content, oci::Digest::parse(contents[i]));
    HANSA_CO_TRY(const Layer layer, co_await add_layer(path_in_tree(paths[i]), content));
    layers.push_back(layer);
  }
  // Docker's types preserve the meaning of fields such as Healthcheck, but there is none for zstd.
  const bool is_oci = std::ranges::count(layers, tar::Compression::zstd, &Layer::compression) > 0;
  const std::string type(is_oci ? oci::media_type::image_config : "application/vnd.docker.container.image.v1+json");
  Json manifest = {{"schemaVersion", 2},
                   {"mediaType", is_oci ? oci::media_type::image_manifest : oci::media_type::docker_manifest},
                   {"config", descriptor_json(type, id, text.size())},
                   {"layers", Json::array()}};
  for (const auto& [digest, size, compression] : layers) {
    manifest["layers"].push_back(descriptor_json(layer_media_type(compression, is_oci), digest, size));
  }
  co_return format_json(manifest);
}

io::Task<Result<DockerArchive::Layer>> DockerArchive::add_layer(std::string path, oci::Digest content) {
  if (layers_.contains(content)) co_return layers_.at(content);
  HANSA_CO_TRY(const SourceFile file, co_await tree_.open(path));
  auto layer = co_await io::blocking(io::Pool::disk, [&] { return examine(file, content); });
  if (!layer) co_return std::move(layer).error().with_context("the layer " + path);
  bundle_.files.paths.emplace(layer->digest, path);
  layers_.emplace(content, *layer);
  co_return layer;
}

// The registry verifies an uncompressed layer. A compressed one, as crane and kaniko write it, has no stated digest.
Result<DockerArchive::Layer> DockerArchive::examine(const SourceFile& file, const oci::Digest& content) {
  std::array<std::byte, tar::compression_magic_bytes> start{};
  HANSA_RETURN_IF_ERROR(file.read_at(0, start));
  const tar::Compression compression = tar::compression_of(start);
  if (compression == tar::Compression::none) return Layer{content, file.size, compression};

  progress_.begin("verifying a compressed layer", file.size);
  oci::Hasher stored(oci::Algorithm::sha256);
  oci::Hasher unpacked(content.algorithm());
  std::uint64_t offset = 0;
  const tar::Source source = [&](Bytes out) -> Result<std::size_t> {
    HANSA_TRY(const std::size_t count, file.read_at(offset, out));
    stored.update(out.first(count));
    progress_.advance(count);
    offset += count;
    return count;
  };
  tar::Reader reader(source, {.bytes = max_archive_bytes});
  HANSA_RETURN_IF_ERROR(reader.decompress([&unpacked](ConstBytes bytes) { unpacked.update(bytes); }));
  if (offset == file.size && unpacked.digest() == content) return Layer{stored.digest(), file.size, compression};
  return make_error(ErrorCode::corrupt, "the content does not match the digest " + content.text());
}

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

// A path with several readings fails, because a guess could put the image under another team's name.
Result<std::string> name_of_skopeo_directory(const Naming& naming) {
  const std::vector<std::string> names = names_in_path(naming.fallback);
  if (names.size() == 1 || !naming.name.empty()) return names.front();
  return make_error(ErrorCode::invalid,
                    "its name may be " + strings::join(names, " or ") +
                        "; for the last one, import the unpacked directory that directly contains its host, and "
                        "otherwise import this image's directory alone, with --name REPOSITORY:TAG");
}

io::Task<Result<void>> add_skopeo_directory(SourceTree& tree, Bundle& bundle, std::string manifest, Naming naming) {
  LayoutFiles& files = bundle.files;
  const oci::Digest root = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(manifest));
  files.paths.emplace(root, files.directory + "manifest.json");
  HANSA_CO_TRY(const std::string image, name_of_skopeo_directory(naming));
  bundle.add_entry(root, image);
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

io::Task<Result<Bundle>> read_bundle(SourceTree& tree, std::string directory, Naming naming, ImportProgress& progress) {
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
    HANSA_CO_RETURN_IF_ERROR(co_await add_skopeo_directory(tree, bundle, *text, std::move(naming)));
  } else if (text && !images.is_array()) {
    bundle.problems.emplace_back("manifest.json: is damaged or belongs to another export, so only index.json was read");
  }
  co_return bundle;
}

}  // namespace hansa::importer
