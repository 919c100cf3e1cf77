#include "host/cli/command_parts.h"

#include <cstdio>
#include <filesystem>

namespace hansa::cli {

int fail(const Error& error) {
  std::string text = error.message;
  for (std::size_t at = text.find('\n'); at != std::string::npos; at = text.find('\n', at + 1)) {
    text.insert(at + 1, "hansa: ");
  }
  std::fprintf(stderr, "hansa: %s\n", text.c_str());
  return command_failed;
}

int print_notes(const Result<std::vector<std::string>>& notes) {
  if (!notes) return fail(notes.error());
  for (const auto& note : *notes) std::printf("%s\n", note.c_str());
  return 0;
}

std::string absolute_path(const std::string& file) {
  return std::filesystem::absolute(file).lexically_normal().string();
}

Result<config::Config> load_or_default(const std::string& file) {
  if (file.empty()) {
    HANSA_TRY(const auto state, config::default_state_directory());
    return config::built_in(state);
  }
  HANSA_TRY(config::Config loaded, config::load(file));
  if (!loaded.cache_node) return loaded;
  return make_error(ErrorCode::invalid, file + ": is the file of a cache node; run this command on a store node");
}

config::Config built_in_at(const std::string& root) {
  return config::built_in(std::filesystem::absolute(root).lexically_normal().string());
}

Result<std::unique_ptr<server::ServerLog>> quiet_log(io::Clock& clock) {
  return server::ServerLog::open(clock, {.level = LogLevel::warn, .file = {}, .text = true});
}

}  // namespace hansa::cli
