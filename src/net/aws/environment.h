// The settings that all AWS tools share: environment variables, and the profiles in ~/.aws/config and
// ~/.aws/credentials (AWS SDKs and Tools Reference Guide, "Settings reference").
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/cloud/driver_ports.h"
#include "net/cloud/provider_settings.h"

namespace hansa::aws {

// Keys are in lower case. The key of a nested setting is like "s3.endpoint_url".
using Profile = std::map<std::string, std::string>;
using Profiles = std::map<std::string, Profile>;

enum class ProfileFile : std::uint8_t { config, credentials };

// Returns empty text if the key is absent.
std::string value_of(const Profile& profile, const std::string& key);

// Names a profile in messages.
std::string profile_text(const std::string& name);

// A value, and the name under which the operator sets it.
struct Setting {
  std::string value = {};  // Empty if the setting is absent.
  std::string name = {};
};

struct Environment {
  std::function<std::string(const std::string& name)> variable;
  Profiles profiles;
  Profiles services = {};  // The sections such as "[services NAME]".

  // Reads the profile files, which may be missing. Blocks.
  static Result<Environment> load(const cloud::DriverPorts& ports);
  // Adds the sections of a file as the AWS SDK for Go reads them, and replaces keys that are already there.
  void parse(std::string_view text, ProfileFile file);

  // Returns the name of the selected profile, which may not exist.
  std::string profile_name() const;
  // Fails with ErrorCode::invalid if the profile has a malformed line, or is missing and is not the default one.
  Result<void> check_profile(const std::string& name) const;
  // Returns the endpoint of a service in the selected profile or its services section. Fails like check_profile().
  Result<Setting> profile_endpoint(const std::string& service_id) const;

  // Returns the variable if it is set, and otherwise the key of the selected profile.
  Setting setting(cloud::SettingName name) const;
  // These fail like cloud::check_setting().
  Result<void> check(std::initializer_list<cloud::SettingName> names) const;
  Result<bool> is_enabled(cloud::SettingName name) const;
};

}  // namespace hansa::aws
