// Hashes and compares the passwords of local users. Both functions work on io::Pool::auth for tens of milliseconds.
//
// Thread safety: they keep no state. Their arguments must outlive the task.
#pragma once

#include <string>

#include "base/io/random.h"
#include "base/io/task.h"
#include "base/result.h"

namespace hansa::users {

// Returns a bcrypt hash with a new salt.
io::Task<Result<std::string>> hash_password(const std::string& password, io::Random& random);
// `hash` is one that an htpasswd file may have. An empty one matches nothing, but takes as long as one of
// hash_password(), so that timing does not reveal which names exist.
io::Task<bool> matches_password(const std::string& hash, const std::string& password);

}  // namespace hansa::users
