#include "extensions/sites/unsent_export.h"

#include <fmt/core.h>

#include <utility>

#include "base/io/wait.h"
#include "extensions/backup/storage.h"

namespace hansa::sites {

io::Task<Result<std::string>> export_unsent(exporter::ExportPorts ports, std::string directory,
                                            std::vector<Difference> differences) {
  // An earlier export may have the only copy of an image, and this one would replace its index.
  const auto claim = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(ports.disk.make_directories(directory));
    HANSA_TRY(const auto entries, ports.disk.list(directory));
    return entries.empty() ? Result<void>() : refusal(directory + " is not empty; name a new directory");
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, claim));

  UnsentImages images;
  std::string list;
  for (const std::string_view kind : {unsent_revocation, unsent_change, unsent_image}) {
    for (const Difference& one : differences) {
      if (one.unsent != kind) continue;
      images.insert(one.parts.begin(), one.parts.end());
      list += fmt::format("{}: {}: {}\n", kind, one.item, one.detail);
    }
  }
  if (!images.empty()) {
    const auto selects = [&](const oci::RepositoryName& name, const std::string& reference) {
      return images.contains(name.text() + (reference.contains(':') ? "@" : ":") + reference);
    };
    exporter::ExportOptions options{directory + "/" + unsent_images_directory, {}, selects};
    HANSA_CO_TRY(const auto report, co_await exporter::export_layouts(ports, std::move(options)));
    if (!report.problems.empty()) {
      co_return refusal("the site stays fenced, because the export lacks " + report.problems.front() +
                        "; push that image to the primary, or unpair this site, delete the image and join again");
    }
  }
  const auto storage = backup::make_directory_storage(ports.disk, ports.random, directory);
  HANSA_CO_RETURN_IF_ERROR(co_await backup::put_text(*storage, unsent_changes_file, std::move(list)));
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::sync, [&] { return ports.disk.sync_directory(directory); }));
  co_return fingerprint_of(images);
}

}  // namespace hansa::sites
