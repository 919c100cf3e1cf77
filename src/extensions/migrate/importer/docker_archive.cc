#include "extensions/migrate/importer/docker_archive.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <vector>

#include "base/io/wait.h"
#include "base/strings.h"
#include "extensions/migrate/importer/archive.h"
#include "extensions/migrate/layout/importer.h"

namespace hansa::importer {
namespace {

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

}  // namespace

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

}  // namespace hansa::importer
