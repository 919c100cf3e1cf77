// The settings that all AWS tools share: environment variables, and the profiles in ~/.aws/config and
// ~/.aws/credentials (AWS SDKs and Tools Reference Guide, "Settings reference").
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/cloud/driver_ports.h"

namespace hansa::aws {

using Profile = std::map<std::string, std::string>;  // Keys are in lower case.
using Profiles = std::map<std::string, Profile>;

enum class ProfileFile : std::uint8_t { config, credentials };

// Adds the profiles of a file to `profiles`, replacing keys that are already there. Skips the lines that it does not
// need, such as nested settings and sections of other kinds.
void parse_profiles(std::string_view text, ProfileFile file, Profiles& profiles);
// Returns empty text if the key is absent.
std::string value_of(const Profile& profile, const std::string& key);

// A value, and the name under which the operator sets it.
struct Setting {
  std::string value = {};  // Empty if the setting is absent.
  std::string name = {};
};

struct Environment {
  std::function<std::string(const std::string& name)> variable;
  Profiles profiles;

  // Reads the profile files, which may be missing. Blocks.
  static Result<Environment> load(const cloud::DriverPorts& ports);

  // Returns the name of the selected profile, which may not exist.
  std::string profile_name() const;
  // Returns the variable if it is set, and otherwise the key of the selected profile.
  Setting setting(const std::string& variable_name, const std::string& key) const;
  bool is_enabled(const std::string& variable_name, const std::string& key) const;
};

}  // namespace hansa::aws
