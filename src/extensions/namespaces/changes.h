// The handlers that change namespaces. Each change is written to the audit log. See caller.h.
#pragma once

#include "extensions/namespaces/caller.h"

namespace hansa::namespaces {

Answer create_namespace(const Request& request);
Answer change_namespace(const Request& request);
Answer delete_namespace(const Request& request);
Answer apply_namespaces(const Request& request);
Answer set_member(const Request& request);
Answer remove_member(const Request& request);
Answer create_robot(const Request& request);
Answer change_robot(const Request& request);
Answer rotate_robot(const Request& request);
Answer delete_robot(const Request& request);
Answer describe_repository(const Request& request);
// Ends the suspension of the robots of Request::name, or of all if that is empty. Only for the admin socket. Returns
// {"resumed": [user names]}.
Answer resume_robots(const Request& request);

}  // namespace hansa::namespaces
