// A small image with two platforms, and the forms in which an import can find it. `origin` is a part of every manifest,
// so that a check can tell who made an image.
#pragma once

#include "host/node/testing/fixture.h"
#include "tests/simulated/three_sites/exported_images.h"

namespace hansa::three_sites {

struct TestImage {
  TestImage(const std::string& origin, int number) {
    const std::string mark = fmt::format(R"(,"annotations":{{"origin":"{}"}})", origin);
    for (const char* architecture : {"amd64", "arm64"}) {
      blobs.push_back(fmt::format(R"({{"architecture":"{}","author":"{} {}"}})", architecture, origin, number));
      manifests.push_back(node::testing::image(blobs.back(), {}, mark));
    }
    std::string index = node::testing::index(manifests);
    manifests.push_back(index.insert(index.size() - 1, mark));
  }

  static std::string digest_of(const std::string& content) { return node::testing::digest(content).text(); }
  static std::string media_type_of(const std::string& content) { return json_string(parse_json(content), "mediaType"); }
  const std::string& index() const { return manifests.back(); }

  // With `as_bundle`, the index names the repository, as in the archive of `docker save`. Otherwise the directory does.
  ExportedImages as_layout(const std::string& name, const std::string& tag, bool as_bundle) const {
    ExportedImages tree;
    const std::string directory = as_bundle ? "" : name + "/";
    Json entry = parse_json(node::testing::descriptor(oci::media_type::image_index, index()));
    entry["annotations"]["org.opencontainers.image.ref.name"] = tag;
    if (as_bundle) entry["annotations"]["io.containerd.image.name"] = "old.test/" + name + ":" + tag;
    tree.files[directory + "oci-layout"] = R"({"imageLayoutVersion":"1.0.0"})";
    tree.files[directory + "index.json"] = format_json({{"schemaVersion", 2}, {"manifests", Json::array({entry})}});
    for (const auto* parts : {&blobs, &manifests}) {
      for (const std::string& part : *parts)
        tree.files[directory + "blobs/sha256/" + node::testing::digest(part).hex()] = part;
    }
    return tree;
  }

  ExportedImages as_distribution_storage(const std::string& name, const std::string& tag) const {
    ExportedImages tree;
    const std::string repository = "docker/registry/v2/repositories/" + name;
    for (const auto* parts : {&blobs, &manifests}) {
      for (const std::string& part : *parts) {
        const std::string hex = node::testing::digest(part).hex();
        tree.files[fmt::format("docker/registry/v2/blobs/sha256/{}/{}/data", hex.substr(0, 2), hex)] = part;
        const char* const links = parts == &blobs ? "_layers" : "_manifests/revisions";
        tree.files[fmt::format("{}/{}/sha256/{}/link", repository, links, hex)] = digest_of(part);
      }
    }
    tree.files[repository + "/_manifests/tags/" + tag + "/current/link"] = digest_of(index());
    return tree;
  }

  std::vector<std::string> blobs;
  std::vector<std::string> manifests;  // The platforms, and then their index.
};

}  // namespace hansa::three_sites
