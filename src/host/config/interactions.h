// Warns about settings that are valid alone, but have no effect in this deployment or contradict another setting. Each
// warning names both keys and a remedy. A key that has its default causes no warning about its effect. It is private to
// the module.
#pragma once

#include <string>

#include "host/config/check.h"
#include "host/config/config.h"
#include "host/config/reader.h"
#include "host/config/section.h"
#include "host/config/value.h"

namespace hansa::config {

// A file that was read without errors.
struct ValidFile {
  const Config& config;
  const Reader& in;
  const Value& given;  // The tree without its defaults.
  Problems& problems;

  // Returns a top-level section of `given`.
  Section section(const std::string& name) const { return {given.find(name), name, problems}; }
};

void warn_about_interactions(const ValidFile& file);

// The parts of warn_about_interactions().
void warn_about_addresses(const ValidFile& file);
void warn_about_cluster(const ValidFile& file);
void warn_about_logins(const ValidFile& file);
void warn_about_stores(const ValidFile& file);

}  // namespace hansa::config
