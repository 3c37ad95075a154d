"""Requests a public and a protected page as a stranger, and appends each result to /run/visits."""
import http.client
import ssl
import time

context = ssl.create_default_context(cafile="/etc/ssl/certs/ca-certificates.crt")
while True:
    for path in "/", "/admin/":
        began = time.process_time()
        connection = http.client.HTTPSConnection("www.example.com", context=context, timeout=120)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            response.read()
            result = response.status
        except (OSError, http.client.HTTPException) as error:
            result = repr(error)
        connection.close()
        with open("/run/visits", "a") as visits:
            print(path, result, file=visits)
        # Most of the guest's only CPU must remain for the step under test.
        time.sleep(min(0.2 + 20 * (time.process_time() - began), 15))
