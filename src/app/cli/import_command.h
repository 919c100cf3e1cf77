// `hansa import`: reads the images of another registry or of an export.
#pragma once

#include <string>

namespace CLI {
class App;
}

namespace hansa::cli {

struct ImportArguments {
  std::string source;
  std::string config;
  std::string root;
  std::string repository;
  bool copy = false;
  bool overwrite = false;
  bool users = false;
  bool collect_untagged = false;
  bool remove_originals = false;  // If set, `source` is the configuration file.
};

CLI::App* add_import_command(CLI::App& app, ImportArguments& arguments);
int run_import_command(const ImportArguments& arguments);

}  // namespace hansa::cli
