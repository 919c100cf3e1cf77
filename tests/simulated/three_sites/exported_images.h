// ExportedImages is the directory unsent/images of `hansa sites rejoin`, on its way to the primary.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "extensions/migrate/importer/source_tree.h"

namespace hansa::three_sites {

// Texts such as "manifest/app@DIGEST" and "tag/app:v1 DIGEST".
using Facts = std::set<std::string>;

struct ExportedImages final : importer::SourceTree {
  Facts facts() const;  // Returns what the layouts list.

  std::string location(const std::string& path) const override { return "/nonexistent-export/" + path; }
  io::Task<Result<void>> list(std::string directory, Visit visit) override;
  io::Task<Result<importer::SourceFile>> open(std::string path) override;

  std::string fingerprint;
  Facts conflicts;                           // Of the conflicts and the quarantine, which are not imported.
  std::map<std::string, std::string> files;  // The content of each path.
};

}  // namespace hansa::three_sites
