#include "tests/simulated/three_sites/exported_images.h"

#include "base/io/http_client.h"
#include "base/json.h"

namespace hansa::three_sites {

Facts ExportedImages::facts() const {
  Facts listed = conflicts;
  for (const auto& [path, content] : files) {
    if (!path.ends_with("/index.json")) continue;
    const std::string name = path.substr(0, path.rfind('/'));
    const Json index = parse_json(content);
    for (const Json& entry : json_member(index, "manifests")) {
      const std::string tag = json_string(json_member(entry, "annotations"), "org.opencontainers.image.ref.name");
      listed.insert("manifest/" + name + "@" + json_string(entry, "digest"));
      listed.insert("tag/" + name + ":" + tag + " " + json_string(entry, "digest"));
    }
  }
  return listed;
}

io::Task<Result<void>> ExportedImages::list(std::string directory, Visit visit) {
  for (const auto& [path, content] : files) {
    if (path.starts_with(directory)) visit({.path = path});
  }
  co_return {};
}

io::Task<Result<importer::SourceFile>> ExportedImages::open(std::string path) {
  if (!files.contains(path)) co_return make_error(ErrorCode::not_found, location(path) + " does not exist");
  const std::string& content = files.at(path);
  const auto from = [&content](std::uint64_t offset) {
    return std::make_shared<io::BufferedSource>(content.substr(offset));
  };
  co_return importer::SourceFile{content.size(), from};
}

}  // namespace hansa::three_sites
