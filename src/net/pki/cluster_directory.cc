#include "net/pki/cluster_directory.h"

#include "base/json_fields.h"
#include "net/pki/files.h"

namespace hansa::pki {

void for_fields(Is<ClusterDirectory> auto& directory, auto field) {
  field("managed", directory.managed);
  field("cluster", directory.cluster);
  field("secret", directory.secret);
  field("endpoints", directory.endpoints);
  field("peers", directory.peers);
}

namespace {

constexpr int directory_format = 1;

Error malformed_state(const std::string& path, const std::string& problem) {
  return make_error(ErrorCode::corrupt, Subject::file,
                    path + " is malformed (" + problem +
                        "); it identifies this machine's cluster, so restore the file, or move its directory away and "
                        "join the cluster again");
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
  HANSA_RETURN_IF_ERROR(file->truncate(0));
  HANSA_RETURN_IF_ERROR(file->write(0, as_bytes(text)));
  HANSA_RETURN_IF_ERROR(file->sync());
  HANSA_RETURN_IF_ERROR(disk.rename(fresh, path));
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
  const auto json = parse_json(*text);
  if (!json.is_object()) return malformed_state(path, "it is not a JSON object");
  if (json_member(json, "format") != directory_format) return malformed_state(path, "its format is unknown");
  ClusterDirectory out;
  if (const auto read = read_fields(json, out, Strictness::complete); !read)
    return malformed_state(path, read.error().message);
  if (out.secret.empty()) return malformed_state(path, "no \"secret\"");
  return std::optional<ClusterDirectory>(std::move(out));
}

Result<void> write_cluster_directory(io::Disk& disk, const std::string& root, const ClusterDirectory& directory) {
  const ClusterPaths paths = cluster_paths(root);
  const Json json = with_fields({{"format", directory_format}}, directory);
  HANSA_RETURN_IF_ERROR(disk.make_directories(paths.directory));
  return replace_file(disk, paths.state, format_json_file(json), io::OpenMode::create_private);
}

}  // namespace hansa::pki
