#include "sim/workloads/image.h"

#include "store/blob/store.h"

namespace hansa::sim {
namespace {

constexpr std::size_t layer_sizes = 6;
constexpr std::size_t layer_size_step = 500;  // Bytes.
constexpr std::string_view layer_type = "application/vnd.oci.image.layer.v1.tar";

// The largest size spans two chunks, because only blobs of several chunks have a sidecar.
std::size_t draw_size(SimRandom& random) {
  const std::size_t drawn = random.below(layer_sizes);
  return 1 + drawn * layer_size_step + (drawn + 1 == layer_sizes ? blob::chunk_size : 0);
}

std::string draw_layer(SimRandom& random) {
  const std::size_t size = draw_size(random);
  return std::string(size, static_cast<char>('a' + random.below(4)));
}

std::string manifest_prefix(std::string_view type) {
  return R"({"schemaVersion":2,"mediaType":")" + std::string(type) + R"(",)";
}

std::string draw_config(SimRandom& random) {
  return R"({"n":")" + random.hex(4) + R"("})";
}

Image make_image(const std::string& config, const std::vector<std::string>& layers) {
  Image image;
  image.config = sha256(config);
  image.blobs.emplace(image.config, config);
  std::string descriptors;
  for (const std::string& layer : layers) {
    image.blobs.emplace(sha256(layer), layer);
    descriptors += (descriptors.empty() ? "" : ",") + descriptor(layer_type, layer);
  }
  image.body = manifest_prefix(image.type) + R"("config":)" + descriptor(oci::media_type::image_config, config) +
               R"(,"layers":[)" + descriptors + "]}";
  image.digest = sha256(image.body);
  return image;
}

}  // namespace

oci::Digest sha256(const std::string& content) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(content));
}

std::string descriptor(std::string_view type, const std::string& content) {
  return R"({"mediaType":")" + std::string(type) + R"(","digest":")" + sha256(content).text() + R"(","size":)" +
         std::to_string(content.size()) + "}";
}

Image draw_image(SimRandom& random) {
  const std::string config = draw_config(random);
  std::vector<std::string> layers(1 + random.below(2));
  for (std::string& layer : layers) layer = draw_layer(random);
  return make_image(config, layers);
}

Image draw_unique_image(SimRandom& random) {
  const std::string config = draw_config(random);
  return make_image(config, {random.hex(layer_size_step), random.hex(layer_size_step)});
}

Image draw_large_image(SimRandom& random) {
  const std::string config = draw_config(random);
  const std::string filler(blob::chunk_size, 'x');
  return make_image(config, {random.hex(layer_size_step) + filler, random.hex(layer_size_step) + filler});
}

Image draw_attachment(SimRandom& random, const Image& subject) {
  Image attachment;
  const std::string config = "{}";
  const std::string layer = draw_layer(random);
  attachment.config = sha256(config);
  attachment.blobs = {{attachment.config, config}, {sha256(layer), layer}};
  attachment.subject = subject.digest;
  attachment.body = manifest_prefix(attachment.type) +
                    R"("artifactType":"application/vnd.example.signature","config":)" +
                    descriptor("application/vnd.oci.empty.v1+json", config) + R"(,"layers":[)" +
                    descriptor(layer_type, layer) + R"(],"subject":)" + descriptor(subject.type, subject.body) + "}";
  attachment.digest = sha256(attachment.body);
  return attachment;
}

Image make_index(const Image& one, const Image& other) {
  Image index;
  for (const Image* part : {&one, &other}) {
    index.blobs.insert(part->blobs.begin(), part->blobs.end());
    index.blobs.emplace(part->digest, part->body);
    index.children.push_back(part->digest);
  }
  index.type = oci::media_type::image_index;
  index.body = manifest_prefix(index.type) + R"("manifests":[)" + descriptor(one.type, one.body) + "," +
               descriptor(other.type, other.body) + "]}";
  index.digest = sha256(index.body);
  return index;
}

}  // namespace hansa::sim
