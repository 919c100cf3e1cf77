// Scanner assembles the parts that run on a node that has trivy: the updates of the databases, and the scans.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <utility>

#include "base/io/scope.h"
#include "extensions/scan/database_updater.h"
#include "extensions/scan/dispatcher.h"

namespace hansa::scan {

class Scanner {
 public:
  struct Options {
    Settings settings;
    std::string directory;  // For Workspace.
    ImageAnalyzer::Addresses addresses;
    std::shared_ptr<const Trivy> trivy;
    std::shared_ptr<upstream::Client> database_client;  // These two are null for a local source.
    std::shared_ptr<upstream::Client> java_database_client;
  };
  // `ports` and `gateway` must outlive the scanner, and the gateway must be served at its address.
  Scanner(const Ports& ports, Gateway& gateway, Options options);

  // Prepares the directory. Blocks, and may be called on any thread before start().
  Result<void> open() { return workspace_.clear(); }
  // Starts the background work. Close the scope before the scanner is destroyed.
  void start(io::TaskScope& scope);
  void set_trivy(std::shared_ptr<const Trivy> trivy) { dispatcher_.set_trivy(std::move(trivy)); }

 private:
  const Ports& ports_;
  const Settings settings_;
  Workspace workspace_;
  std::array<DatabaseUpdater, database_kinds.size()> updaters_;
  ImageAnalyzer analyzer_;
  ScanRunner runner_;
  Dispatcher dispatcher_;
};

}  // namespace hansa::scan
