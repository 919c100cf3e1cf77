#include "app/cli/remove_originals.h"

#include <cstdio>
#include <filesystem>
#include <string>
#include <system_error>
#include <vector>

#include "app/cli/command_parts.h"
#include "app/server/data_directory.h"
#include "app/server/in_place_imports.h"
#include "base/io/asio/posix_disk.h"
#include "extensions/migrate/importer/originals.h"

namespace hansa::cli {

int remove_originals(const config::Storage& storage) {
  const std::string& root = storage.root;
  if (const auto refused = server::check_not_root(root); !refused) return fail(refused.error());
  auto imports = server::in_place_imports(storage);
  std::erase_if(imports, [](const importer::ImportOptions& one) {
    std::error_code ignored;
    return !std::filesystem::exists(std::filesystem::path(one.source) / importer::import_marker, ignored);
  });
  if (imports.empty()) imports.push_back({.source = root, .repository = {}});  // Its error says that there is none.
  int status = 0;
  for (const importer::ImportOptions& one : imports) {
    const auto removed = importer::remove_originals(*io::asio::posix_disk(), one.source, root);
    if (!removed) {
      status = fail(removed.error());
      continue;
    }
    for (const auto& kept : removed->kept) std::printf("kept: %s\n", kept.c_str());
    std::printf("removed %zu files and %zu complete OCI layouts; %s/%s lists what was not imported\n", removed->files,
                removed->layouts, one.source.c_str(), std::string(importer::import_marker).c_str());
  }
  return status;
}

}  // namespace hansa::cli
