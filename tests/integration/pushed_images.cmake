conclave_pytest(test_pushed_images ../containers/test_pushed_images.py 900)
conclave_pytest(test_built_stacks ../containers/test_built_stacks.py 900)
