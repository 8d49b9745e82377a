"""Validates templates with the OpenStack Heat engine, and prints one line of result per template.

No cloud is involved: all services count as available, and names of images, flavors and networks are not looked up.
"""
import logging
import sys

logging.disable(logging.CRITICAL)

from heat.common import context, exception
from heat.engine import resource, resources, stack, template
from heatclient.common import template_utils

resource.Resource.is_service_available = classmethod(lambda cls, context: (True, None))
resources.initialise()
request = context.RequestContext(project_id="test", user_id="test", is_admin=True)

for path in sys.argv[1:]:
    try:
        files, content = template_utils.get_template_contents(template_file=path)
        parsed = template.Template(content, files=files)
        parsed.validate()
        created = stack.Stack(request, "test", parsed, strict_validate=False)
        created._update_all_resource_data(for_resources=True, for_outputs=True)
        for item in created.dependencies:
            resource.Resource.validate(item)
        for output in created.outputs.values():
            output.validate()
        print("accepted")
    except exception.HeatException as error:
        print("rejected:", " ".join(str(error).split()))
