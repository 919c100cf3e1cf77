// Feature is the part of the configuration that one extension owns: its keys, their reader and its checks.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "host/config/config.h"
#include "host/config/keys.h"
#include "host/config/section.h"

namespace hansa::config {

// A file that was read without errors.
struct ValidFile {
  const Config& config;
  const Section in;     // The file as it was written.
  const Section given;  // The file without the keys that have their default.
};

struct Feature {
  // Declares the feature's keys with the rows of keys.h, and stores its settings in `out`, which has those of the core
  // and of the earlier features. It must have no other effect and open no file, because it also runs for the key table.
  void (*read)(const Keys& file, Config& out);
  // Optional. Runs after all readers, if they found no error, for the rules that need the settings of later features.
  // Each warning names both keys and a remedy. A key that has its default causes no warning about its effect.
  void (*check)(const ValidFile& file) = nullptr;
};

// Sets the features of this program. Call it once, before any other function of this module and before other threads
// start.
void install(std::vector<const Feature*> features);
std::span<const Feature* const> features();

// Does for the keys of the core what Feature::read does. It runs before the features.
void read_core(const Keys& file, Config& out);

// The checks of the core. The first calls the others.
void warn_about_interactions(const ValidFile& file);
void warn_about_addresses(const ValidFile& file);
void warn_about_cluster(const ValidFile& file);
void warn_about_logins(const ValidFile& file);
void warn_about_stores(const ValidFile& file);

// Checks the key of a URL at which others reach the client listener. Unless the URL `names_this_node`, it may belong to
// a proxy or a load balancer.
void check_own_url(const ValidFile& file, const std::string& key, const std::string& text, bool names_this_node);

}  // namespace hansa::config
