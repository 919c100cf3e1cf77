#include "net/pki/cluster_directory.h"

#include <nlohmann/json.hpp>

#include "net/pki/files.h"

namespace hansa::pki {
namespace {

constexpr int directory_format = 1;

Error malformed_state(const std::string& path, const std::string& problem) {
  return make_error(ErrorCode::corrupt, Subject::file,
                    path + " is malformed (" + problem +
                        "); it identifies this machine's cluster, so restore the file, or move its directory away and "
                        "join the cluster again");
}

bool read_strings(const nlohmann::json& json, const char* name, std::vector<std::string>& out) {
  const auto field = json.find(name);
  if (field == json.end() || !field->is_array()) return false;
  for (const auto& one : *field) {
    if (!one.is_string()) return false;
    out.push_back(one.get<std::string>());
  }
  return true;
}

bool read_string(const nlohmann::json& json, const char* name, std::string& out) {
  const auto field = json.find(name);
  if (field == json.end() || !field->is_string()) return false;
  out = field->get<std::string>();
  return true;
}

}  // namespace

Result<std::string> read_file(io::Disk& disk, const std::string& path, std::size_t limit) {
  HANSA_TRY(auto file, disk.open(path, io::OpenMode::read));
  HANSA_TRY(const auto size, file->size());
  if (size > limit) return make_error(ErrorCode::too_large, Subject::file, path + " is too large");
  std::string text(size, '\0');
  HANSA_TRY(const auto got, file->read(0, Bytes(reinterpret_cast<std::byte*>(text.data()), text.size())));
  text.resize(got);
  return text;
}

Result<void> replace_file(io::Disk& disk, const std::string& path, std::string_view text, io::OpenMode mode) {
  const std::string fresh = path + ".new";
  HANSA_TRY(auto file, disk.open(fresh, mode));
  HANSA_CHECK(file->truncate(0));
  HANSA_CHECK(file->write(0, as_bytes(text)));
  HANSA_CHECK(file->sync());
  HANSA_CHECK(disk.rename(fresh, path));
  return disk.sync_directory(path.substr(0, path.rfind('/')));
}

ClusterPaths cluster_paths(const std::string& root) {
  const std::string directory = root + "/cluster";
  return {.directory = directory,
          .state = directory + "/cluster.json",
          .ca = directory + "/ca.crt",
          .ca_key = directory + "/ca.key",
          .certificate = directory + "/node.crt",
          .key = directory + "/node.key"};
}

Result<std::optional<ClusterDirectory>> read_cluster_directory(io::Disk& disk, const std::string& root) {
  const std::string path = cluster_paths(root).state;
  const auto text = read_file(disk, path);
  if (!text && text.error().code == ErrorCode::not_found) return std::optional<ClusterDirectory>{};
  if (!text && text.error().code == ErrorCode::too_large) return malformed_state(path, "it is too large");
  if (!text) return text.error();
  const auto json = nlohmann::json::parse(*text, nullptr, false);
  if (!json.is_object()) return malformed_state(path, "it is not a JSON object");
  const auto format = json.find("format");
  if (format == json.end() || *format != directory_format) return malformed_state(path, "its format is unknown");
  ClusterDirectory out;
  const auto managed = json.find("managed");
  if (managed == json.end() || !managed->is_boolean()) return malformed_state(path, "no \"managed\"");
  out.managed = managed->get<bool>();
  if (!read_string(json, "cluster", out.cluster)) return malformed_state(path, "no \"cluster\"");
  if (!read_string(json, "secret", out.secret) || out.secret.empty()) return malformed_state(path, "no \"secret\"");
  if (!read_strings(json, "endpoints", out.endpoints)) return malformed_state(path, "no \"endpoints\"");
  if (!read_strings(json, "peers", out.peers)) return malformed_state(path, "no \"peers\"");
  return std::optional<ClusterDirectory>(std::move(out));
}

Result<void> write_cluster_directory(io::Disk& disk, const std::string& root, const ClusterDirectory& directory) {
  const ClusterPaths paths = cluster_paths(root);
  const nlohmann::json json = {{"format", directory_format},       {"cluster", directory.cluster},
                               {"secret", directory.secret},       {"managed", directory.managed},
                               {"endpoints", directory.endpoints}, {"peers", directory.peers}};
  HANSA_CHECK(disk.make_directories(paths.directory));
  return replace_file(disk, paths.state, json.dump(1) + "\n", io::OpenMode::create_private);
}

}  // namespace hansa::pki
