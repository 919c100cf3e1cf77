#include "extensions/migrate/setup/in_place_imports.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>
#include <system_error>
#include <utility>

#include "catalog/records/route.h"

namespace hansa::server {

std::vector<importer::ImportOptions> in_place_imports(const config::Storage& storage) {
  std::map<std::string, std::string> directory_of{{std::string(catalog::default_store), storage.root}};
  std::vector<std::string> directories{storage.root};
  for (const config::SubPath& path : storage.sub_paths) {
    const std::string& directory = path.zot_root.empty() ? storage.root : path.zot_root;
    directory_of[path.route] = directory;
    // The import reports a directory that cannot be examined.
    std::error_code error;
    const bool absent = !std::filesystem::exists(directory, error) && !error;
    if (!absent && std::ranges::count(directories, directory) == 0) directories.push_back(directory);
  }
  std::vector<importer::ImportOptions> imports;
  for (const std::string& directory : directories) {
    importer::ImportOptions options{.source = directory, .repository = {}, .in_place = true};
    options.copy_across_file_systems = directory != storage.root;
    for (const std::string& other : directories) {
      if (other.starts_with(directory + "/")) options.excluded.push_back(other);
    }
    options.serves = [directory_of, directory](const oci::RepositoryName& name) {
      return directory_of.at(catalog::store_of(name, directory_of)) == directory;
    };
    imports.push_back(std::move(options));
  }
  return imports;
}

}  // namespace hansa::server
