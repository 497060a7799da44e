"""The sidecar's image has the modules that loading its program imports."""

import ast

from swarmproof.systems.compose.network.image import sources


def test_no_function_of_the_sidecar_imports_a_module():
    late = [
        name
        for name, source in [*sources(), ("control", "def find():\n    import fcntl")]
        for function in ast.walk(ast.parse(source))
        if isinstance(function, ast.FunctionDef)
        and any(isinstance(node, ast.Import | ast.ImportFrom) for node in ast.walk(function))
    ]
    assert late == ["control"]
