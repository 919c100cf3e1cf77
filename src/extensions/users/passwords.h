// Hashes and compares the passwords of local users. The functions work on io::Pool::auth for tens of milliseconds.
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
// Returns true if `password` has the `hash`, which is bcrypt or SHA-crypt.
io::Task<bool> matches_password(const std::string& hash, const std::string& password);
// Spends the time of one hash_password(), unless the comparison with the hash `compared` has taken at least as long.
// Call it before a refusal, so that its duration does not reveal whether the user exists.
io::Task<void> pad_refusal(const std::string& compared);

}  // namespace hansa::users
